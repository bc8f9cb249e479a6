package peers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
)

// RocketMQCluster is Apache RocketMQ with several brokers.
type RocketMQCluster struct {
	NameServer *Process
	// Brokers are the masters of broker-a and broker-b, and the slave of broker-a.
	Brokers []*Process
}

// silent is a logging configuration, which version 4 requires.
const silent = `<configuration><root level="OFF"/></configuration>`

// StartRocketMQCluster runs a cluster with its data below dir. Settings are additional configuration lines of all
// brokers. The brokers may not have registered with the name server yet. It is not suitable for benchmarks.
func StartRocketMQCluster(
	ctx context.Context, home *clients.Installation, dir string, settings ...string,
) (*RocketMQCluster, error) {
	roles := []struct{ name, conf string }{
		{"broker-a", "brokerName=broker-a\n"},
		{"broker-b", "brokerName=broker-b\n"},
		{"broker-a-slave", "brokerName=broker-a\nbrokerId=1\nbrokerRole=SLAVE\n"},
	}
	const portsPerBroker = 4 // a broker also listens two ports below its own
	addresses, err := node.FreeAddresses(1 + portsPerBroker*len(roles))
	if err != nil {
		return nil, err
	}
	portOf := func(i int) (port int) {
		_, _ = fmt.Sscanf(addresses[i], "127.0.0.1:%d", &port) // the form of FreeAddresses
		return port
	}
	run := func(name, class, conf, address string) (*Process, error) {
		dir := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Join(dir, "conf"), 0o755),
			os.WriteFile(filepath.Join(dir, name+".conf"), []byte(conf), 0o644),
			os.WriteFile(filepath.Join(dir, "conf", "logback_namesrv.xml"), []byte(silent), 0o644),
			os.WriteFile(filepath.Join(dir, "conf", "logback_broker.xml"), []byte(silent), 0o644))
		if err != nil {
			return nil, err
		}
		flags := slices.DeleteFunc(rocketmqFlags(home, dir, class, name+".conf"), func(flag string) bool {
			return flag == "-XX:+UseG1GC"
		})
		return start(ctx, name, address, dir, []string{"ROCKETMQ_HOME=" + dir},
			append([]string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}, flags...))
	}
	r := &RocketMQCluster{Brokers: make([]*Process, len(roles))}
	r.NameServer, err = run("namesrv", "org.apache.rocketmq.namesrv.NamesrvStartup",
		fmt.Sprintf("listenPort=%d\nbindAddress=127.0.0.1\n", portOf(0)), addresses[0])
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(roles))
	var starting sync.WaitGroup
	for i, role := range roles {
		starting.Go(func() {
			own := 1 + portsPerBroker*i + 2
			store := filepath.Join(dir, role.name, "store")
			conf := fmt.Sprintf(brokerConf, addresses[0], portOf(own), portOf(own+1), store) + role.conf +
				strings.Join(settings, "\n")
			r.Brokers[i], errs[i] = run(role.name, "org.apache.rocketmq.broker.BrokerStartup", conf, addresses[own])
		})
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		r.Kill()
		return nil, err
	}
	return r, nil
}

// Kill ends all servers at once.
func (r *RocketMQCluster) Kill() {
	for _, p := range append([]*Process{r.NameServer}, r.Brokers...) {
		if p != nil {
			p.Kill()
		}
	}
}
