package main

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

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/shell"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
)

// verdict is the outcome of a check.
type verdict string

const (
	verdictOK      verdict = "ok"
	verdictWarning verdict = "warning"
	verdictWrong   verdict = "wrong"
)

// finding is the result of one check.
type finding struct {
	Check   string  `json:"what"`
	Verdict verdict `json:"verdict"`
	Message string  `json:"says"`
	Remedy  string  `json:"mend,omitempty"` // suggested fix
}

// doctorReport holds the findings in the order of the checks.
type doctorReport []finding

// doctorOptions configures an examination.
type doctorOptions struct {
	dialer  Dialer
	dataDir string // checked if no node responds
	// nodeFlags returns the flags that direct a suggested command to the node at an address.
	nodeFlags func(address string) string
	progress  *activity // may be nil
}

// examine runs all checks. Problems of the cluster are findings, not errors.
func examine(ctx context.Context, o doctorOptions) doctorReport {
	d := &doctor{doctorOptions: o, nodeSettings: map[int32]map[string]string{}}
	d.checkAll(ctx)
	return d.findings
}

// doctor checks a cluster from the point of view of a client on this machine.
type doctor struct {
	doctorOptions
	down     []int32 // nodes unreachable from their peers or from this machine
	unfit    map[int32][]stats.Problem
	findings doctorReport

	hasRocketMQ     bool     // some node has a RocketMQ listener
	withoutRocketMQ []string // nodes without a RocketMQ listener

	nodeSettings map[int32]map[string]string
}

func (d *doctor) note(v verdict, check, remedy, format string, args ...any) {
	d.findings = append(d.findings,
		finding{Check: check, Verdict: v, Message: text.RedactURLs(fmt.Sprintf(format, args...)), Remedy: remedy})
	d.progress.set("%s done, the last on %s", text.Count(len(d.findings), "check"), check)
}

// errChecksFailed is returned after the failed checks have been printed.
var errChecksFailed = errors.New("checks failed")

// dialTimeout limits an attempt to reach one address.
const dialTimeout = 3 * time.Second

// doctorTimeout limits a whole examination.
const doctorTimeout = time.Minute

func newDoctor() *cobra.Command {
	var dataDir string
	env := &Env{}
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose connectivity and check clock, disk, memory, limits and consumer lag",
		Long: `Diagnose client connectivity and check the health of a cluster.

The command connects to every advertised address with the matching protocol, as a client on this machine would, so
run it where your clients run. It then checks each node's clock, disk, memory, open file limit and data directory, its
security settings, and the consumer lag. Each problem is shown with a suggested fix. Exit status 1 means that a check
failed.

On a secured cluster, pass the credentials of a user with Describe and DescribeConfigs on the cluster.

If no node responds, the data directory on this machine is checked.`,
		Example: "  duolog doctor\n  duolog doctor --bootstrap broker.example:9092 -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			progress, stop := startActivity(cmd, "connecting")
			defer stop()
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorTimeout)
			defer cancel()
			report := examine(ctx, doctorOptions{
				dialer: env.Dialer, dataDir: dataDir, nodeFlags: env.argumentsFor, progress: progress,
			})
			for i := range report {
				f := &report[i]
				f.Message = env.withConnection(f.Message)
				f.Remedy = env.withConnection(f.Remedy)
			}
			if err := env.print(cmd.OutOrStdout(), report, report.write); err != nil {
				return err
			}
			if n := report.count(verdictWrong); n > 0 {
				return fmt.Errorf("%w: %s", errChecksFailed, text.Count(n, "finding"))
			}
			return nil
		},
	}
	env.addFlags(cmd.PersistentFlags())
	cmd.Flags().StringVar(&dataDir, "data-dir", "data",
		"data directory of the local node, which is checked if no node responds")
	return cmd
}

// count returns the number of findings with a verdict.
func (r doctorReport) count(v verdict) (n int) {
	for _, f := range r {
		if f.Verdict == v {
			n++
		}
	}
	return n
}

// write prints the findings and their totals as text.
func (r doctorReport) write(w io.Writer) error {
	marks := map[verdict]string{verdictOK: "✔", verdictWarning: "!", verdictWrong: "✘"}
	for _, f := range r {
		fmt.Fprintf(w, "%s %s: %s\n", marks[f.Verdict], text.Escape(f.Check), text.Escape(f.Message))
		if f.Remedy != "" {
			fmt.Fprintf(w, "    → %s\n", text.Escape(f.Remedy))
		}
	}
	_, err := fmt.Fprintf(w, "%d ok, %s, %d failed\n", r.count(verdictOK),
		text.Count(r.count(verdictWarning), "warning"),
		r.count(verdictWrong))
	return err
}

func (d *doctor) checkAll(ctx context.Context) {
	c, err := d.dialer.connect(ctx)
	wrongTLS := errors.Is(err, admin.ErrTLS) || admin.IsHandshakeError(err)
	if wrongTLS || isDenied(err) || errors.Is(err, admin.ErrNoSASL) {
		d.note(verdictWrong, "bootstrap address", "use the --login and --tls flags that this listener requires", "%v",
			err)
		return
	}
	if err != nil && closesConnections(ctx, d.dialer.bootstrap) {
		d.noteConnectionLimit("bootstrap address", d.dialer.bootstrap)
		return
	}
	if err != nil {
		d.note(verdictWrong, "bootstrap address", "start a node (duolog start) or specify its address (--bootstrap)",
			"%v", err)
		d.checkDataDir()
		return
	}
	defer c.Close()
	cluster, err := c.Members(ctx)
	if err != nil {
		d.note(verdictWrong, "bootstrap address", "", "cannot get cluster metadata from %s: %v", d.dialer.bootstrap,
			err)
		return
	}
	now := d.checkNodes(ctx, c)
	d.note(verdictOK, "bootstrap address", "", "%s serves cluster %s with %s", d.dialer.bootstrap, cluster.ClusterID,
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
			d.note(verdictWarning, node,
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
		d.note(verdictWarning, "consumers", "", "not checked while partitions are unavailable for writes")
		return
	case silent > 0:
		d.note(verdictWarning, "consumers", "", "not checked while nodes are not responding")
		return
	}
	d.checkLag(ctx, c)
}

const connectionLimitRemedy = "the node's log names the limit; close idle clients, or raise max.connections or the " +
	"open file limit (ulimit -n, LimitNOFILE=, --ulimit nofile=). If the address is a proxy, check that its node runs"

func (d *doctor) noteConnectionLimit(what, address string) {
	d.note(verdictWrong, what, connectionLimitRemedy,
		"%s accepts connections and closes them at once, as a node at its connection limit does", address)
}

// closesConnections reports whether the first of the addresses closes a connection before it has received anything.
func closesConnections(ctx context.Context, addresses string) bool {
	address, _, _ := strings.Cut(addresses, ",")
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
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
	dialling, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	err := probeTCP(dialling, b.Address)
	if err != nil {
		d.noteUnreached(b, err)
		d.down = append(d.down, b.ID)
	}
	return err == nil
}

func (d *doctor) noteUnreached(b admin.Broker, err error) {
	d.note(verdictWrong, fmt.Sprintf("node %d", b.ID),
		"start the node if it is down; otherwise make its address reachable from here or change advertised.listeners "+
			"on that node",
		"advertises %s, but %s", b.Address, unreachable(b.Address, err))
}

// visit checks one node, through the bootstrap connection if the node's advertised address does not work. It reports
// whether the node responded.
func (d *doctor) visit(ctx context.Context, bootstrap *admin.Client, cluster admin.Members, b admin.Broker) bool {
	from := bootstrap
	dialling, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if own, err := d.dialer.kafkaAt(dialling, b.Address); err == nil {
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
		d.note(verdictWarning, fmt.Sprintf("node %d", b.ID), "", "cannot read settings: %v", err)
		return false
	}
	settings := settingsOf(configs)
	d.nodeSettings[b.ID] = settings
	v := &nodeCheck{
		doctor: d, node: fmt.Sprintf("node %d", b.ID), cluster: cluster, settings: settings,
		remote: isRemote(ctx, b.Address), isUnfit: len(d.unfit[b.ID]) > 0,
	}
	if len(cluster.Brokers) > 1 {
		v.ownFlags = d.nodeFlags(b.Address)
	}
	v.checkListeners(ctx, configs)
	return true
}

func settingsOf(configs []admin.Config) map[string]string {
	settings := map[string]string{}
	for _, c := range configs {
		settings[c.Name] = valueOf(c.Value)
	}
	return settings
}

// checkDataDir checks the local data directory and its lock. It is used when no node responds.
func (d *doctor) checkDataDir() {
	fs := vfs.Disk{}
	full, err := filepath.Abs(d.dataDir)
	if err != nil {
		full = d.dataDir
	}
	if _, err := fs.Size(filepath.Join(full, "meta.properties")); err != nil {
		d.note(verdictOK, "data directory", "", "%s contains no node data; duolog start initializes it", full)
		return
	}
	lock, err := fs.Lock(filepath.Join(full, "lock"), "duolog doctor, pid "+strconv.Itoa(os.Getpid()))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		d.note(verdictWarning, "data directory", "pass that node's address with --bootstrap; its startup output "+
			"lists the address, and its log shows whether it is still starting",
			"a node is running on %s, but not at %s: %v", full, d.dialer.bootstrap, err)
		return
	case err != nil:
		d.note(verdictWrong, "data directory", "make the directory writable by the user that runs the node",
			"%s is not writable by user %d: %v", full, os.Getuid(), err)
		return
	}
	_ = lock.Close() // nothing was written
	d.note(verdictOK, "data directory", "", "%s is writable and not in use by a node", full)
}

// checkLag reports consumer lag, and warns about lagging groups that have no members or no committed offsets.
func (d *doctor) checkLag(ctx context.Context, c *admin.Client) {
	const maxGroups = 200
	groups, err := c.Groups(ctx)
	if err != nil {
		d.note(verdictWarning, "consumers", "", "cannot list groups: %v", err)
		return
	}
	behind := int64(0)
	worst := ""
	total := int64(0)
	for _, g := range groups[:min(len(groups), maxGroups)] {
		described, err := c.GroupLag(ctx, g.Name)
		if err != nil {
			continue // the group may have been deleted
		}
		lag, hasCommitted := int64(0), false
		for _, p := range described.Offsets {
			lag, hasCommitted = lag+p.Lag, hasCommitted || p.Committed >= 0
		}
		total += lag
		if lag > behind {
			behind, worst = lag, g.Name
		}
		if lag > 0 && len(described.Members) == 0 {
			d.note(verdictWarning, "group "+g.Name,
				"start its consumers, or delete it: duolog group delete "+shell.Operands(g.Name),
				"%s behind, with no members", text.Count(int(lag), "record"))
		} else if lag > 0 && !hasCommitted {
			d.note(verdictWarning, "group "+g.Name,
				"unless its consumers have just started, check their logs: they may be failing on the first record",
				"%s behind, with %s and no committed offsets", text.Count(int(lag), "record"),
				text.Count(len(described.Members),
					"member"))
		}
	}
	if worst == "" {
		d.note(verdictOK, "consumers", "", "%s, no lag", text.Count(len(groups), "group"))
		return
	}
	d.note(verdictOK, "consumers", "", "%s, total lag %s, highest in group %s", text.Count(len(groups), "group"),
		text.Count(int(total), "record"), worst)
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
