package admin

import (
	"cmp"
	"context"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/access"
	"github.com/duolog/duolog/service/consume"
	"github.com/duolog/duolog/service/route"
	"github.com/duolog/duolog/service/topics"
)

// ShowColdReads serves GET_COLD_DATA_FLOW_CTR_INFO.
func ShowColdReads(r *handler.Request) *remoting.Command {
	f := r.Node
	img := r.Node.Image()
	o := r.Node.Options().ColdReads
	endpoint, broker := handler.Named(r)
	s, store, err := f.Router.Led(img, endpoint, broker)
	if err != nil {
		return r.Fail(err)
	}
	shown := remoting.ColdReads{
		Thresholds: map[string]int64{}, GroupThreshold: o.GroupThreshold, Threshold: o.Threshold,
	}
	view := r.View()
	for g := range img.Groups() {
		if n, own := consume.ColdThreshold(g.Configs, s.Name); own && !view.HidesGroup(g.Name) {
			shown.Thresholds[g.Name] = n
		}
	}
	groups, bytes := f.Consume.ColdReads(s.ID, store)
	shown.Groups, shown.Bytes = map[string]remoting.ColdRead{}, bytes
	for name, g := range groups {
		if !view.HidesGroup(name) {
			shown.Groups[name] = remoting.ColdRead{Bytes: g.Bytes, First: g.First, Last: g.Last}
		}
	}
	return r.WithBody(remoting.EncodeBody(shown), nil)
}

// SetColdThresholds serves UPDATE_COLD_DATA_FLOW_CTR_CONFIG, whose body has a line GROUP=BYTES for each group.
func SetColdThresholds(ctx context.Context, r *handler.Request) error {
	lines, err := settings(r)
	if err != nil {
		return err
	}
	for _, line := range lines {
		if err := alterColdThreshold(ctx, r, line.Name,
			setConfig(controller.ColdReadThreshold, *line.Value)); err != nil {
			return err
		}
	}
	return nil
}

// RemoveColdThreshold serves REMOVE_COLD_DATA_FLOW_CTR_CONFIG, whose body is the name of a group.
func RemoveColdThreshold(ctx context.Context, r *handler.Request) error {
	return alterColdThreshold(ctx, r, string(r.Body),
		controller.ConfigOp{Name: controller.ColdReadThreshold, Op: controller.OpDelete})
}

func alterColdThreshold(ctx context.Context, r *handler.Request, group string, op controller.ConfigOp) error {
	if err := route.CheckGroup(group); err != nil {
		return err
	}
	f := r.Node
	if err := f.Guard.AuthorizeUnlessDenied(&r.Caller, access.OnGroup(image.AlterConfigs, group)); err != nil {
		return err
	}
	ctx, cancel := f.WithMetadataWait(ctx)
	defer cancel()
	if err := f.Barrier(ctx); err != nil { // the tool has just sent the same change to another node
		return err
	}
	img := f.Image()
	configs := route.GroupConfigs(img, group)
	broker := addressedName(f, img, r.Caller.Endpoint)
	change := controller.ConfigChange{Name: group, Ops: []controller.ConfigOp{op}}
	switch common, set := configs[op.Name]; {
	case broker == "":
		change.Ops = append(change.Ops, topics.BrokerOverrides(img, configs, op.Name)...)
	case op.Op == controller.OpDelete && set: // the value applies to all brokers, and the others must keep it
		for s := range img.Shards() {
			if own := controller.OnBroker(op.Name, s.Name); s.Name == broker {
				change.Ops = append(change.Ops, controller.ConfigOp{Name: own, Op: controller.OpDelete})
			} else {
				change.Ops = append(change.Ops, setConfig(own, cmp.Or(configs[own], common)))
			}
		}
	default:
		change.Broker = broker
	}
	return controller.AlterGroup(ctx, f.Node, change)
}
