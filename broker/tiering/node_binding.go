package tiering

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/service/rpc"
)

// A cluster binds itself to the store that most of its brokers share. Any broker writes a new marker, and records its
// identity if a majority can read it. New, upgraded and restored clusters, and those whose store an operator replaces,
// all take this path.

// binding is the state that determines whether this node may use its store.
type binding struct {
	marker   string // "" while the cluster is unbound
	legacy   bool   // the feature level has no store identity
	previous string // the recorded identity
	replace  bool   // an operator has asked for a new one
	readOnly bool
}

// Identity returns the name by which operators refer to the cluster's store.
func (n *Node) Identity() string { return cmp.Or(n.metadata().Image().Store(), n.History()) }

func (n *Node) binding() binding {
	img := n.metadata().Image()
	o := &n.now().Remote
	b := binding{legacy: !controller.BindsStore(img), previous: img.Store(), readOnly: o.ReadOnly}
	b.replace = !b.legacy && o.Replace != "" && o.Replace == cmp.Or(b.previous, n.History())
	switch {
	case b.legacy && n.History() != "":
		b.marker = LegacyMarker(n.History())
	case b.previous != "" && !b.replace:
		b.marker = Marker(b.previous)
	}
	return b
}

// checkStore returns nil if this node's store is the cluster's. It binds an unbound cluster if it can.
func (n *Node) checkStore(ctx context.Context, b binding) error {
	if b.marker == "" && b.readOnly { // binding writes a marker
		return fmt.Errorf("%w: %w", ErrUnbound, ErrReadOnly)
	}
	if b.marker == "" {
		err := n.bind(ctx, b)
		b = n.binding()
		if err != nil && b.marker == "" {
			return fmt.Errorf("%w: %w", ErrUnbound, err)
		}
	}
	err := Probe(ctx, n.unguarded, b.marker)
	if b.legacy && !b.readOnly && errors.Is(err, ErrForeignStore) && n.writeLegacyMarker(ctx, b.marker) {
		return nil
	}
	return err
}

// bind proposes this node's store as the cluster's.
func (n *Node) bind(ctx context.Context, b binding) error {
	if !b.replace {
		if err := n.checkCandidate(ctx); err != nil {
			return err
		}
	}
	random := n.metadata().NewID()
	identity := hex.EncodeToString(random[8:])
	marker := Marker(identity)
	if err := n.unguarded.Put(ctx, marker, []byte(n.History()+"\n")); err != nil {
		return err
	}
	discard := func() { _ = n.unguarded.Delete(ctx, []string{marker}) } // a marker that is not recorded has no effect
	sharing := append(n.NodesWith(ctx, marker), n.opts.NodeID)
	if brokers := brokersOf(n.metadata().Image()); 2*len(sharing) <= len(brokers) {
		discard()
		slices.Sort(sharing)
		return fmt.Errorf("a majority of the brokers %v must run with the same bucket and prefix, or the same shared "+
			"directory, but only %v use this node's", brokers, sharing)
	}
	limited, cancel := context.WithTimeout(ctx, clusterCallTimeout)
	defer cancel()
	_, err := n.metadata().Propose(limited, &controller.BindStore{Previous: b.previous, ID: identity})
	switch n.metadata().Image().Store() {
	case identity:
		n.log.Info("bound the cluster to its object store", "store", n.opts.RemoteLocation(), "identity", identity)
	case b.previous: // the command may still be applied
	default:
		discard()
	}
	return err
}

// checkCandidate returns an error if the cluster needs objects, and this node's store has never been the cluster's.
func (n *Node) checkCandidate(ctx context.Context) error {
	img, tiered := n.metadata().Image(), false
	for t := range img.Topics() {
		tiered = tiered || t.Configs[image.RemoteStorage] == "true"
	}
	if !tiered {
		return nil
	}
	if used, err := HasHistory(ctx, n.unguarded, img.Histories()); err != nil || used {
		return err
	}
	named, err := Named(ctx, n)
	if err == nil && len(named) > 0 {
		return fmt.Errorf("none of the cluster's %d objects is here, so %w", len(named), ErrForeignStore)
	}
	return err
}

// brokersOf lists the nodes that host shards, and the members of the quorum whose role is not known yet.
func brokersOf(img *image.Image) (ids []image.NodeID) {
	for n := range img.Nodes() {
		if n.Role != image.ControllerRole {
			ids = append(ids, n.ID)
		}
	}
	if q, ok := img.Quorum(); ok {
		for _, m := range q.Members {
			if _, registered := img.Node(m.Node); !registered {
				ids = append(ids, m.Node)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

type existsRequest struct {
	Name string `json:"name"`
}

func (n *Node) serveExists(ctx context.Context, _ rpc.Origin, request *existsRequest) (bool, error) {
	if n.unguarded == nil {
		return false, nil
	}
	return Exists(ctx, n.unguarded, request.Name)
}

// NodesWith implements Cluster.
func (n *Node) NodesWith(ctx context.Context, name string) (nodes []int32) {
	ctx, cancel := context.WithTimeout(ctx, clusterCallTimeout)
	defer cancel()
	brokers := brokersOf(n.metadata().Image())
	has := make([]bool, len(brokers))
	var calls sync.WaitGroup
	for i, id := range brokers {
		if id != n.id() {
			calls.Go(func() {
				has[i], _ = n.exists.CallNode(ctx, id, &existsRequest{name}) // a node that fails is no witness
			})
		}
	}
	calls.Wait()
	for i, id := range brokers {
		if has[i] {
			nodes = append(nodes, int32(id))
		}
	}
	return nodes
}

// bindingPoll is how often the probe looks for a change of the binding.
const bindingPoll = 250 * time.Millisecond

// probe checks the store periodically, and when the binding changes. A failure is reported once it has lasted for a few
// quick attempts, because the other nodes may still be starting.
func (n *Node) probe(ctx context.Context) {
	const attempts = 5
	for failures := 0; ctx.Err() == nil; {
		b := n.binding()
		err := n.checkStore(ctx, b)
		if err == nil || errors.Is(err, ErrForeignStore) || errors.Is(err, ErrUnbound) {
			n.shared.Store(err == nil)
		}
		pause := n.opts.Remote.Interval
		if err == nil {
			failures = 0
		} else {
			failures++
			pause = min(pause, 100*time.Millisecond<<min(failures, 16))
		}
		if failures == attempts && ctx.Err() == nil {
			n.log.Warn("cannot use the object store; this node uploads nothing", "store", n.opts.RemoteLocation(),
				"err", err)
		}
		if failures == 0 || failures >= attempts {
			n.probed.Store(&err)
		}
		for ; pause > 0 && n.binding() == b && ctx.Err() == nil; pause -= bindingPoll {
			sleep(ctx, min(pause, bindingPoll))
		}
	}
}

// checkSettingLevel rejects the settings of the store's identity while older nodes may read the metadata.
func checkSettingLevel(img *image.Image, op *controller.ConfigOp) error {
	if op.Op == controller.OpSet && !controller.BindsStore(img) &&
		(op.Name == config.ReadOnlyStore || op.Name == config.ReplaceStore) {
		return &controller.Rejection{
			Cause: controller.ErrFeatureLevel, Message: op.Name + " " + controller.NeedsHigherLevel,
		}
	}
	return nil
}

// checkReplacement rejects a request to replace a store other than the cluster's, which would have no effect. The value
// in force is accepted, so that a request can be repeated after the identity has changed.
func (n *Node) checkReplacement(op *controller.ConfigOp) error {
	if op.Op != controller.OpSet || op.Name != config.ReplaceStore || op.Value == nil {
		return nil
	}
	value := *op.Value
	if value == "" || value == n.Identity() || value == n.now().Remote.Replace {
		return nil
	}
	return &controller.Rejection{
		Cause:   controller.ErrInvalidConfig,
		Message: op.Name + " must be the current identity of the cluster's object store, which duolog doctor prints",
	}
}

// CheckSetting rejects a change of a dynamic setting that the cluster's store does not allow.
func (n *Node) CheckSetting(op *controller.ConfigOp) error {
	if err := checkSettingLevel(n.metadata().Image(), op); err != nil {
		return err
	}
	return n.checkReplacement(op)
}
