package broker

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
	"github.com/duolog/duolog/broker/tiering"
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

// identity returns the name by which operators refer to the cluster's store.
func (r *remote) identity() string { return cmp.Or(r.b.meta.Image().Store(), r.History()) }

func (r *remote) binding() binding {
	img := r.b.meta.Image()
	o := &r.b.now().Remote
	b := binding{legacy: !controller.BindsStore(img), previous: img.Store(), readOnly: o.ReadOnly}
	b.replace = !b.legacy && o.Replace != "" && o.Replace == cmp.Or(b.previous, r.History())
	switch {
	case b.legacy && r.History() != "":
		b.marker = tiering.LegacyMarker(r.History())
	case b.previous != "" && !b.replace:
		b.marker = tiering.Marker(b.previous)
	}
	return b
}

// checkStore returns nil if this node's store is the cluster's. It binds an unbound cluster if it can.
func (r *remote) checkStore(ctx context.Context, b binding) error {
	if b.marker == "" && b.readOnly { // binding writes a marker
		return fmt.Errorf("%w: %w", tiering.ErrUnbound, tiering.ErrReadOnly)
	}
	if b.marker == "" {
		err := r.bind(ctx, b)
		b = r.binding()
		if err != nil && b.marker == "" {
			return fmt.Errorf("%w: %w", tiering.ErrUnbound, err)
		}
	}
	err := tiering.Probe(ctx, r.unguarded, b.marker)
	if b.legacy && !b.readOnly && errors.Is(err, tiering.ErrForeignStore) && r.writeLegacyMarker(ctx, b.marker) {
		return nil
	}
	return err
}

// bind proposes this node's store as the cluster's.
func (r *remote) bind(ctx context.Context, b binding) error {
	if !b.replace {
		if err := r.checkCandidate(ctx); err != nil {
			return err
		}
	}
	random := r.b.meta.NewID()
	identity := hex.EncodeToString(random[8:])
	marker := tiering.Marker(identity)
	if err := r.unguarded.Put(ctx, marker, []byte(r.History()+"\n")); err != nil {
		return err
	}
	discard := func() { _ = r.unguarded.Delete(ctx, []string{marker}) } // a marker that is not recorded has no effect
	sharing := append(r.NodesWith(ctx, marker), r.b.opts.NodeID)
	if brokers := brokersOf(r.b.meta.Image()); 2*len(sharing) <= len(brokers) {
		discard()
		slices.Sort(sharing)
		return fmt.Errorf("a majority of the brokers %v must run with the same bucket and prefix, or the same shared "+
			"directory, but only %v use this node's", brokers, sharing)
	}
	limited, cancel := context.WithTimeout(ctx, clusterCallTimeout)
	defer cancel()
	_, err := r.b.meta.Propose(limited, &controller.BindStore{Previous: b.previous, ID: identity})
	switch r.b.meta.Image().Store() {
	case identity:
		r.b.log.Info("bound the cluster to its object store", "store", r.b.opts.RemoteLocation(), "identity", identity)
	case b.previous: // the command may still be applied
	default:
		discard()
	}
	return err
}

// checkCandidate returns an error if the cluster needs objects, and this node's store has never been the cluster's.
func (r *remote) checkCandidate(ctx context.Context) error {
	img, tiered := r.b.meta.Image(), false
	for t := range img.Topics() {
		tiered = tiered || t.Configs[image.RemoteStorage] == "true"
	}
	if !tiered {
		return nil
	}
	if used, err := tiering.HasHistory(ctx, r.unguarded, img.Histories()); err != nil || used {
		return err
	}
	named, err := tiering.Named(ctx, r)
	if err == nil && len(named) > 0 {
		return fmt.Errorf("none of the cluster's %d objects is here, so %w", len(named), tiering.ErrForeignStore)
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

func (r *remote) serveExists(ctx context.Context, _ rpc.Origin, request *existsRequest) (bool, error) {
	if r.unguarded == nil {
		return false, nil
	}
	return tiering.Exists(ctx, r.unguarded, request.Name)
}

// NodesWith implements tiering.Cluster.
func (r *remote) NodesWith(ctx context.Context, name string) (nodes []int32) {
	ctx, cancel := context.WithTimeout(ctx, clusterCallTimeout)
	defer cancel()
	brokers := brokersOf(r.b.meta.Image())
	has := make([]bool, len(brokers))
	var calls sync.WaitGroup
	for i, id := range brokers {
		if id != r.b.id() {
			calls.Go(func() {
				has[i], _ = r.exists.CallNode(ctx, id, &existsRequest{name}) // a node that fails is no witness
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
func (r *remote) probe(ctx context.Context) {
	const attempts = 5
	for failures := 0; ctx.Err() == nil; {
		b := r.binding()
		err := r.checkStore(ctx, b)
		if err == nil || errors.Is(err, tiering.ErrForeignStore) || errors.Is(err, tiering.ErrUnbound) {
			r.shared.Store(err == nil)
		}
		pause := r.b.opts.Remote.Interval
		if err == nil {
			failures = 0
		} else {
			failures++
			pause = min(pause, 100*time.Millisecond<<min(failures, 16))
		}
		if failures == attempts && ctx.Err() == nil {
			r.b.log.Warn("cannot use the object store; this node uploads nothing", "store", r.b.opts.RemoteLocation(),
				"err", err)
		}
		if failures == 0 || failures >= attempts {
			r.probed.Store(&err)
		}
		for ; pause > 0 && r.binding() == b && ctx.Err() == nil; pause -= bindingPoll {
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
func (r *remote) checkReplacement(op *controller.ConfigOp) error {
	if op.Op != controller.OpSet || op.Name != config.ReplaceStore || op.Value == nil {
		return nil
	}
	value := *op.Value
	if value == "" || value == r.identity() || value == r.b.now().Remote.Replace {
		return nil
	}
	return &controller.Rejection{
		Cause:   controller.ErrInvalidConfig,
		Message: op.Name + " must be the current identity of the cluster's object store, which duolog doctor prints",
	}
}

// checkSetting rejects a change of a dynamic setting that the cluster's store does not allow.
func (r *remote) checkSetting(op *controller.ConfigOp) error {
	if err := checkSettingLevel(r.b.meta.Image(), op); err != nil {
		return err
	}
	return r.checkReplacement(op)
}
