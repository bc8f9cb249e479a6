package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/internal/vfs"
)

// verdict is what became of a look at something.
type verdict string

const (
	well    verdict = "ok"
	dubious verdict = "warning"
	wrong   verdict = "wrong"
)

// finding is one thing that was looked at.
type finding struct {
	What    string  `json:"what"`
	Verdict verdict `json:"verdict"`
	Says    string  `json:"says"`
	Mend    string  `json:"mend,omitempty"` // what to do about it
}

// doctor looks at a cluster from where it stands, as a client would that runs there.
type doctor struct {
	*dial
	dataDir  string
	down     []int32 // nodes that don't answer the others, or that can't be reached from here
	findings []finding

	meetRocketMQ bool     // a node has a listener for RocketMQ's clients
	apart        []string // nodes that have none
}

func (d *doctor) note(v verdict, what, mend, format string, args ...any) {
	d.findings = append(d.findings, finding{What: what, Verdict: v, Says: fmt.Sprintf(format, args...), Mend: mend})
}

// errUnwell is what is wrong, once it has been shown.
var errUnwell = errors.New("something is wrong")

const (
	dialTimeout   = 3 * time.Second
	doctorTimeout = time.Minute
)

func newDoctor() *cobra.Command {
	d := &doctor{}
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Find out who can't connect to a cluster, and why; look at clock, disk, memory, limits and lag",
		Long: `Find out who can't connect to a cluster, and why.

Every address that the nodes tell clients is dialled from here, in its protocol, as a client would that runs on this machine: run it
where your clients run. Then each node's clock, disk, memory, file limit and data directory are looked at, and how far consumers
are behind. Whatever is wrong comes with the setting that mends it. Exit status 1 means that something is wrong.

Where no node answers, the data directory on this machine is looked at.`,
		Example: "  duolog doctor\n  duolog doctor --bootstrap broker.example:9092 -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorTimeout)
			defer cancel()
			if err := d.examine(ctx); err != nil {
				return err
			}
			if err := d.print(cmd.OutOrStdout(), d.findings, d.write); err != nil {
				return err
			}
			if n := d.count(wrong); n > 0 {
				return fmt.Errorf("%w: %s", errUnwell, count(n, "finding"))
			}
			return nil
		},
	}
	d.dial = newDial(cmd)
	cmd.Flags().StringVar(&d.dataDir, "data-dir", "data", "data directory to look at where no node answers")
	return cmd
}

func (d *doctor) count(v verdict) (n int) {
	for _, f := range d.findings {
		if f.Verdict == v {
			n++
		}
	}
	return n
}

func (d *doctor) write(w writer) error {
	marks := map[verdict]string{well: "✔", dubious: "!", wrong: "✘"}
	for _, f := range d.findings {
		fmt.Fprintf(w, "%s %s: %s\n", marks[f.Verdict], text.Escape(f.What), text.Escape(f.Says))
		if f.Mend != "" {
			fmt.Fprintf(w, "    → %s\n", text.Escape(f.Mend))
		}
	}
	_, err := fmt.Fprintf(w, "%d well, %s, %d wrong\n", d.count(well), count(d.count(dubious), "warning"), d.count(wrong))
	return err
}

// examine looks at everything. Its error is that of the command line; what is wrong with the cluster is a finding.
func (d *doctor) examine(ctx context.Context) error {
	c, err := d.connect(ctx)
	if err != nil {
		d.note(wrong, "bootstrap address", "start a node (duolog start), or say where one is (--bootstrap)", "%v", err)
		d.lookAtDirectory()
		return nil
	}
	defer c.Close()
	cluster, err := c.Members(ctx)
	if err != nil {
		d.note(wrong, "bootstrap address", "", "%s does not say who belongs to its cluster: %v", d.bootstrap, err)
		return nil
	}
	now := d.lookAtNodes(ctx, c)
	d.note(well, "bootstrap address", "", "%s answers for cluster %s with %s", d.bootstrap, cluster.ClusterID, count(len(cluster.Brokers), "node"))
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
	if d.meetRocketMQ {
		for _, node := range d.apart {
			d.note(dubious, node, "name them in its listeners, as in ROCKETMQ://:10911,NAMESRV://:9876",
				"it has no listeners for RocketMQ's clients, and other nodes do; these pass on what is asked of the partitions that it leads, which takes longer")
		}
	}
	d.lookAtQuorum(now)
	if now.leaderless == nil {
		d.lookAtPlacement(ctx, c)
	}
	switch {
	case now.closed > 0:
		d.note(dubious, "consumers", "", "they are not looked at while partitions take no writes")
		return nil
	case silent > 0:
		d.note(dubious, "consumers", "", "they are not looked at while nodes don't answer")
		return nil
	}
	d.lookAtLag(ctx, c)
	return nil
}

// reach dials a node that others send clients on to. If nothing answers, it is named here and the others are not blamed for it: the cluster takes some
// seconds to notice that a node has ended.
func (d *doctor) reach(ctx context.Context, b admin.Broker) bool {
	dialling, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	err := try(dialling, b.Address)
	if err != nil {
		d.noteUnreached(b, err)
		d.down = append(d.down, b.ID)
	}
	return err == nil
}

func (d *doctor) noteUnreached(b admin.Broker, err error) {
	d.note(wrong, fmt.Sprintf("node %d", b.ID),
		"start the node if it has ended; if it runs, its address has to work from here, or clients need another one: advertised.listeners on that node",
		"clients are sent to %s, and %s", b.Address, unreachable(b.Address, err))
}

// visit looks at one node: through the connection that stands, if the node's own address does not work. It reports whether the node answers.
func (d *doctor) visit(ctx context.Context, bootstrap *admin.Client, cluster admin.Members, b admin.Broker) bool {
	from := bootstrap
	dialling, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if own, err := d.kafkaAt(dialling, b.Address); err == nil {
		defer own.Close()
		from = own
	} else if len(cluster.Brokers) > 1 {
		d.noteUnreached(b, err)
		return false
	}
	configs, err := from.NodeConfigs(ctx)
	if err != nil {
		d.note(dubious, fmt.Sprintf("node %d", b.ID), "", "it does not tell its settings: %v", err)
		return false
	}
	settings := map[string]string{}
	for _, c := range configs {
		settings[c.Name] = valueOf(c.Value)
	}
	v := &visit{doctor: d, node: fmt.Sprintf("node %d", b.ID), cluster: cluster, settings: settings}
	v.lookAtListeners(ctx, configs)
	return true
}

// lookAtDirectory says whose the data directory is, when no node answers.
func (d *doctor) lookAtDirectory() {
	fs := vfs.Disk{}
	full, err := filepath.Abs(d.dataDir)
	if err != nil {
		full = d.dataDir
	}
	if _, err := fs.Size(filepath.Join(full, "meta.properties")); err != nil {
		d.note(well, "data directory", "", "%s holds no data of a node; duolog start makes it", full)
		return
	}
	lock, err := fs.Lock(filepath.Join(full, "lock"), "duolog doctor, pid "+strconv.Itoa(os.Getpid()))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		d.note(dubious, "data directory", "give that node's address by --bootstrap; its first lines name it, and its log says if it is still starting",
			"a node runs on %s, but not at %s: %v", full, d.bootstrap, err)
		return
	case err != nil:
		d.note(wrong, "data directory", "give the directory to the user who runs the node", "%s can't be written by user %d: %v", full, os.Getuid(), err)
		return
	}
	_ = lock.Close() // nothing was written
	d.note(well, "data directory", "", "%s can be written, and no node runs on it", full)
}

// lookAtLag names the groups that are behind with nobody there to read.
func (d *doctor) lookAtLag(ctx context.Context, c *admin.Client) {
	const most = 200
	groups, err := c.Groups(ctx)
	if err != nil {
		d.note(dubious, "consumers", "", "groups can't be listed: %v", err)
		return
	}
	behind, worst, total := int64(0), "", int64(0)
	for _, g := range groups[:min(len(groups), most)] {
		described, err := c.GroupLag(ctx, g.Name)
		if err != nil {
			continue // it may have ended meanwhile
		}
		lag, hasCommitted := int64(0), false
		for _, p := range described.Offsets {
			lag, hasCommitted = lag+p.Lag, hasCommitted || p.Committed >= 0
		}
		if total += lag; lag > behind {
			behind, worst = lag, g.Name
		}
		if lag > 0 && len(described.Members) == 0 {
			d.note(dubious, "group "+g.Name, "start its consumers, or delete it: duolog group delete "+g.Name,
				"%s behind, and it has no members", count(int(lag), "record"))
		} else if lag > 0 && !hasCommitted {
			d.note(dubious, "group "+g.Name, "look into the logs of its consumers, if they are not just starting: they may fail at the first record",
				"%s behind; it has %s and has committed nothing yet", count(int(lag), "record"), count(len(described.Members), "member"))
		}
	}
	if worst == "" {
		d.note(well, "consumers", "", "%s, none is behind", count(len(groups), "group"))
		return
	}
	d.note(well, "consumers", "", "%s, %s behind in all, most in group %s", count(len(groups), "group"), count(int(total), "record"), worst)
}

// unreachable says in words of people why a connection did not come about.
func unreachable(address string, err error) string {
	var resolving *net.DNSError
	host, _, _ := net.SplitHostPort(address)
	switch {
	case errors.As(err, &resolving):
		return fmt.Sprintf("the name %s does not resolve here", host)
	case errors.Is(err, context.DeadlineExceeded), os.IsTimeout(err):
		return "nothing answers there: the address is filtered, or leads nowhere from here"
	case strings.Contains(err.Error(), "refused"):
		return "nothing listens there as seen from here"
	}
	return err.Error()
}
