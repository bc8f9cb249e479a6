// Package doctor checks a cluster as a client on this machine sees it: every advertised address with its protocol,
// then each node's settings and metrics. Each problem is a Finding with a suggested fix.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
)

// Options configures an examination.
type Options struct {
	Dialer  dial.Dialer
	DataDir string // checked if no node responds
	// NodeFlags returns the flags that direct a suggested command to the node at an address.
	NodeFlags func(address string) string
	Progress  *output.Activity // may be nil
}

// Examine runs all checks. Problems of the cluster are findings, not errors.
func Examine(ctx context.Context, o Options) Report {
	d := &doctor{Options: o, nodeSettings: map[int32]map[string]string{}}
	d.checkAll(ctx)
	return d.findings
}

// doctor checks a cluster from the point of view of a client on this machine.
type doctor struct {
	Options
	down     []int32 // nodes unreachable from their peers or from this machine
	unfit    map[int32][]stats.Problem
	findings Report

	hasRocketMQ     bool     // some node has a RocketMQ listener
	withoutRocketMQ []string // nodes without a RocketMQ listener

	nodeSettings map[int32]map[string]string
}

func (d *doctor) note(v Verdict, check, remedy, format string, args ...any) {
	d.findings = append(d.findings,
		Finding{Check: check, Verdict: v, Message: text.RedactURLs(fmt.Sprintf(format, args...)), Remedy: remedy})
	d.Progress.Set("%s done, the last on %s", text.Count(len(d.findings), "check"), check)
}

func (d *doctor) checkAll(ctx context.Context) {
	c, err := d.Dialer.Connect(ctx)
	wrongTLS := errors.Is(err, admin.ErrTLS) || admin.IsHandshakeError(err)
	if wrongTLS || dial.IsDenied(err) || errors.Is(err, admin.ErrNoSASL) {
		d.note(Wrong, "bootstrap address", "use the --login and --tls flags that this listener requires", "%v",
			err)
		return
	}
	if err != nil && closesConnections(ctx, d.Dialer.Bootstrap) {
		d.noteConnectionLimit("bootstrap address", d.Dialer.Bootstrap)
		return
	}
	if err != nil {
		d.note(Wrong, "bootstrap address", "start a node (duolog start) or specify its address (--bootstrap)",
			"%v", err)
		d.checkDataDir()
		return
	}
	defer c.Close()
	cluster, err := c.Members(ctx)
	if err != nil {
		d.note(Wrong, "bootstrap address", "", "cannot get cluster metadata from %s: %v", d.Dialer.Bootstrap,
			err)
		return
	}
	now := d.checkNodes(ctx, c)
	d.note(OK, "bootstrap address", "", "%s serves cluster %s with %s", d.Dialer.Bootstrap, cluster.ClusterID,
		text.Count(len(cluster.Brokers), "node"))
	silent := 0
	for _, b := range cluster.Brokers {
		if len(cluster.Brokers) > 1 && !d.isDown(b.ID) && !d.reach(ctx, b) {
			silent++
		}
	}
	for _, b := range cluster.Brokers {
		if !d.isDown(b.ID) && !d.visit(ctx, c, cluster, b) {
			silent++
		}
	}
	if d.hasRocketMQ {
		for _, node := range d.withoutRocketMQ {
			d.note(Warning, node,
				"add RocketMQ listeners to its listeners setting, such as ROCKETMQ://:10911,NAMESRV://:9876",
				"no RocketMQ listeners, unlike other nodes; they forward requests for the partitions that it leads, "+
					"which adds latency")
		}
	}
	d.compareSecurity()
	d.compareMQTT()
	d.checkQuorum(now)
	if now.leaderless == nil && now.denied == nil {
		d.checkPlacement(ctx, c)
		d.checkUpgrade(ctx, c)
		d.checkMirrors(ctx)
	}
	switch {
	case now.closed > 0:
		d.note(Warning, "consumers", "", "not checked while partitions are unavailable for writes")
		return
	case silent > 0:
		d.note(Warning, "consumers", "", "not checked while nodes are not responding")
		return
	}
	d.checkLag(ctx, c)
}

const connectionLimitRemedy = "the node's log names the limit; close idle clients, or raise max.connections or the " +
	"open file limit (ulimit -n, LimitNOFILE=, --ulimit nofile=). If the address is a proxy, check that its node runs"

func (d *doctor) noteConnectionLimit(what, address string) {
	d.note(Wrong, what, connectionLimitRemedy,
		"%s accepts connections and closes them at once, as a node at its connection limit does", address)
}

// closesConnections reports whether the first of the addresses closes a connection before it has received anything.
func closesConnections(ctx context.Context, addresses string) bool {
	address, _, _ := strings.Cut(addresses, ",")
	ctx, cancel := context.WithTimeout(ctx, dial.Timeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }() // nothing was sent
	if err := conn.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return errors.Is(err, io.EOF)
}

// reach dials a broker's advertised address. An unreachable node is reported here so that its failure is not attributed
// to other nodes: the cluster takes a few seconds to detect it.
func (d *doctor) reach(ctx context.Context, b admin.Broker) bool {
	dialling, cancel := context.WithTimeout(ctx, dial.Timeout)
	defer cancel()
	err := dial.ProbeTCP(dialling, b.Address)
	if err != nil {
		d.noteUnreached(b, err)
		d.down = append(d.down, b.ID)
	}
	return err == nil
}

func (d *doctor) noteUnreached(b admin.Broker, err error) {
	d.note(Wrong, fmt.Sprintf("node %d", b.ID),
		"start the node if it is down; otherwise make its address reachable from here or change advertised.listeners "+
			"on that node",
		"advertises %s, but %s", b.Address, unreachable(b.Address, err))
}

// visit checks one node, through the bootstrap connection if the node's advertised address does not work. It reports
// whether the node responded.
func (d *doctor) visit(ctx context.Context, bootstrap *admin.Client, cluster admin.Members, b admin.Broker) bool {
	from := bootstrap
	dialling, cancel := context.WithTimeout(ctx, dial.Timeout)
	defer cancel()
	if own, err := d.Dialer.KafkaAt(dialling, b.Address); err == nil {
		defer own.Close()
		from = own
	} else if len(cluster.Brokers) > 1 {
		if closesConnections(ctx, b.Address) {
			d.noteConnectionLimit(fmt.Sprintf("node %d", b.ID), b.Address)
		} else {
			d.noteUnreached(b, err)
		}
		return false
	}
	configs, err := from.NodeConfigs(ctx)
	if err != nil {
		d.note(Warning, fmt.Sprintf("node %d", b.ID), "", "cannot read settings: %v", err)
		return false
	}
	settings := settingsOf(configs)
	d.nodeSettings[b.ID] = settings
	v := &nodeCheck{
		doctor: d, node: fmt.Sprintf("node %d", b.ID), cluster: cluster, settings: settings,
		remote: dial.IsRemote(ctx, b.Address), isUnfit: len(d.unfit[b.ID]) > 0,
	}
	if len(cluster.Brokers) > 1 {
		v.ownFlags = d.NodeFlags(b.Address)
	}
	v.checkListeners(ctx, configs)
	return true
}

func settingsOf(configs []admin.Config) map[string]string {
	settings := map[string]string{}
	for _, c := range configs {
		settings[c.Name] = output.ValueOf(c.Value)
	}
	return settings
}

// checkDataDir checks the local data directory and its lock. It is used when no node responds.
func (d *doctor) checkDataDir() {
	fs := vfs.Disk{}
	full, err := filepath.Abs(d.DataDir)
	if err != nil {
		full = d.DataDir
	}
	if _, err := fs.Size(filepath.Join(full, "meta.properties")); err != nil {
		d.note(OK, "data directory", "", "%s contains no node data; duolog start initializes it", full)
		return
	}
	lock, err := fs.Lock(filepath.Join(full, "lock"), "duolog doctor, pid "+strconv.Itoa(os.Getpid()))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		d.note(Warning, "data directory", "pass that node's address with --bootstrap; its startup output "+
			"lists the address, and its log shows whether it is still starting",
			"a node is running on %s, but not at %s: %v", full, d.Dialer.Bootstrap, err)
		return
	case err != nil:
		d.note(Wrong, "data directory", "make the directory writable by the user that runs the node",
			"%s is not writable by user %d: %v", full, os.Getuid(), err)
		return
	}
	_ = lock.Close() // nothing was written
	d.note(OK, "data directory", "", "%s is writable and not in use by a node", full)
}

// unreachable describes why a connection failed.
func unreachable(address string, err error) string {
	var resolving *net.DNSError
	host, _, _ := net.SplitHostPort(address)
	switch {
	case errors.As(err, new(*routeError)): // describes another address
	case errors.As(err, &resolving):
		return fmt.Sprintf("the name %s does not resolve on this machine", host)
	case errors.Is(err, context.DeadlineExceeded), os.IsTimeout(err):
		return "the connection timed out: the address is firewalled or not routable from this machine"
	case strings.Contains(err.Error(), "refused"):
		return "the connection was refused"
	}
	return err.Error()
}
