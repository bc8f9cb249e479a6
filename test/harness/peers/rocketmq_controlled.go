package peers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/duolog/duolog/test/harness/clients"
)

// controllerConf configures a name server with an embedded controller.
const controllerConf = `listenPort=%d
bindAddress=127.0.0.1
enableControllerInNamesrv=true
controllerDLegerGroup=DefaultCluster
controllerDLegerPeers=n0-%s
controllerDLegerSelfId=n0
`

// controlledConf configures a broker with long timeouts, so that the controller does not declare it dead on a busy
// machine.
const controlledConf = `enableControllerMode=true
controllerAddr=%s
controllerHeartBeatTimeoutMills=300000
brokerNotActiveTimeoutMillis=300000
haMaxTimeSlaveNotCatchup=300000
haHousekeepingInterval=300000
`

// ControlledRocketMQ is Apache RocketMQ in controller mode: one broker with a master, whose id is 1, and a slave, whose
// id is 2.
type ControlledRocketMQ struct {
	RocketMQ
	Slave      *Process
	Controller string // controller address
}

// StartControlledRocketMQ runs RocketMQ in controller mode with its data below dir. Settings are additional broker
// configuration lines. It is not suitable for benchmarks.
func StartControlledRocketMQ(
	ctx context.Context, home *clients.Installation, dir string, settings ...string,
) (*ControlledRocketMQ, error) {
	var ports [6]int
	var err error
	for i := range ports {
		if ports[i], err = port(0); err != nil {
			return nil, err
		}
	}
	run := func(name, class, conf string, port int) (*Process, error) {
		dir := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(dir, 0o755),
			os.WriteFile(filepath.Join(dir, name+".conf"), []byte(conf), 0o644)); err != nil {
			return nil, err
		}
		return start(ctx, name, fmt.Sprint("127.0.0.1:", port), dir, []string{"ROCKETMQ_HOME=" + dir},
			append([]string{"-Xmx1g", "-XX:TieredStopAtLevel=1"}, rocketmqFlags(home, dir, class, name+".conf")...))
	}
	r := &ControlledRocketMQ{Controller: fmt.Sprint("127.0.0.1:", ports[1])}
	broker := func(name string, port, haPort int) (*Process, error) {
		conf := fmt.Sprintf(brokerConf, r.NameServer.Address, port, haPort, filepath.Join(dir, name, "store")) +
			fmt.Sprintf(controlledConf, r.Controller) + strings.Join(settings, "\n")
		return run(name, "org.apache.rocketmq.broker.BrokerStartup", conf, port)
	}
	r.NameServer, err = run("namesrv", "org.apache.rocketmq.namesrv.NamesrvStartup",
		fmt.Sprintf(controllerConf, ports[0], r.Controller), ports[0])
	if err == nil {
		r.Broker, err = broker("master", ports[2], ports[3])
	}
	if err == nil {
		err = r.warmUp(ctx)
	}
	if err == nil {
		r.Slave, err = broker("slave", ports[4], ports[5])
	}
	if err != nil {
		return nil, errors.Join(err, r.Stop())
	}
	return r, nil
}

// Stop stops both brokers and the name server.
func (r *ControlledRocketMQ) Stop() error {
	return errors.Join(StopAll([]*Process{r.Broker, r.Slave}), StopAll([]*Process{r.NameServer}))
}
