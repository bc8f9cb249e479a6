package admin

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/properties"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/rocketcompat/handler"
	"github.com/duolog/duolog/service/fault"
)

// BrokerConfig serves GET_BROKER_CONFIG: a broker's settings in properties format. It includes the settings that
// RocketMQ's tools expect and all that SetNodeConfig accepts, but only those that have an effect. The node's Kafka
// address is added as a duolog extension.
func BrokerConfig(r *handler.Request) *remoting.Command {
	f := r.Node
	img := r.Node.Image()
	endpoint := r.Caller.Endpoint
	s, err := f.Router.Shard(img, endpoint, "")
	if err != nil {
		return r.Fail(err)
	}
	o := f.Options()
	levels := make([]string, len(o.DelayLevels))
	for i, d := range o.DelayLevels {
		levels[i] = levelText(d)
	}
	settings := map[string]string{
		"brokerName": s.Name, "brokerClusterName": o.ClusterName, "brokerId": "0", "regionId": o.Region,
		"traceOn":          strconv.FormatBool(o.TraceOn),
		"traceTopicEnable": strconv.FormatBool(o.TraceTopic), "autoCreateTopicEnable": strconv.FormatBool(o.AutoCreate),
		"autoCreateSubscriptionGroup": strconv.FormatBool(!o.NoAutoCreateGroups),
		"defaultTopicQueueNums":       itoa(int64(o.DefaultQueues)),
		"maxMessageSize":              itoa(int64(o.Topics.MaxMessageBytes)),
		"messageDelayLevel":           strings.Join(levels, " "),
		"channelExpiredTimeout":       itoa(o.ClientExpiry.Milliseconds()),
		"maxMsgsNumBatch":             itoa(int64(o.QueryMessages)),
		"transactionTimeOut":          itoa(o.TransactionTimeout.Milliseconds()),
		"transactionCheckInterval":    itoa(o.TransactionInterval.Milliseconds()),
		"transactionCheckMax":         itoa(int64(o.TransactionChecks)),
		"rejectTransactionMessage":    strconv.FormatBool(o.RejectTransactions), "enablePropertyFilter": "true",
		"timerWheelEnable": "true",
	}
	if address, ok := f.Router.Address(img, endpoint, f.ID(), s.ID); ok {
		if host, port, err := net.SplitHostPort(address); err == nil {
			settings["brokerIP1"], settings["listenPort"] = host, port
		}
	}
	if address, ok := f.Router.KafkaAddress(img, endpoint); ok {
		settings[remoting.KafkaAddress] = address
	}
	if f.Settings != nil {
		all := f.Settings.BrokerSettings()
		maps.Copy(all, settings) // prefer the addresses that the client can reach to the configured ones
		settings = all
	}
	response := r.WithBody([]byte(propertyLines(settings)), nil)
	return response.Field("version", string(remoting.EncodeBody(remoting.DataVersion{})))
}

// NodeConfig serves GET_NAMESRV_CONFIG and GET_CONTROLLER_CONFIG. A node is broker, name server and controller, with
// one set of settings.
func NodeConfig(r *handler.Request) *remoting.Command {
	settings := map[string]string{
		"clusterTest": "false", "orderMessageEnable": strconv.FormatBool(!r.Node.Options().NoOrderRoutes),
		"returnOrderTopicConfigToBroker": "true",
		"enableElectUncleanMaster":       "false",
	}
	if r.Node.Settings != nil {
		maps.Copy(settings, r.Node.Settings.BrokerSettings())
	}
	return r.WithBody([]byte(propertyLines(settings)), nil)
}

// SetNodeConfig serves UPDATE_BROKER_CONFIG and UPDATE_NAMESRV_CONFIG. It applies the settings in the body to this
// running node, atomically.
func SetNodeConfig(ctx context.Context, r *handler.Request) error {
	return applySettings(ctx, r, r.Node.ID())
}

// SetClusterConfig serves UPDATE_CONTROLLER_CONFIG. Any node can become the controller, so the change applies to all
// nodes.
func SetClusterConfig(ctx context.Context, r *handler.Request) error {
	return applySettings(ctx, r, image.NoNode)
}

func applySettings(ctx context.Context, r *handler.Request, on image.NodeID) error {
	ops, err := settings(r)
	if err != nil {
		return err
	}
	return alterSettings(ctx, r.Node, on, ops...)
}

// SetReadAhead serves SET_COMMITLOG_READ_MODE, whose modes are those of madvise. Tools print the remark.
func SetReadAhead(ctx context.Context, r *handler.Request) *remoting.Command {
	mode, _ := r.Fields.Get("READ_AHEAD_MODE")
	if mode != "0" && mode != "1" {
		return r.Fail(fault.New(fault.Invalid,
			"READ_AHEAD_MODE is %q; it must be 0 (read ahead) or 1 (random reads)", fault.Clip(mode)))
	}
	if err := alterSettings(ctx, r.Node, r.Node.ID(),
		setConfig("dataReadAheadEnable", strconv.FormatBool(mode == "0"))); err != nil {
		return r.Fail(err)
	}
	return r.Response(remoting.Success, "success, mode: "+mode)
}

func alterSettings(ctx context.Context, f *handler.Node, on image.NodeID, ops ...controller.ConfigOp) error {
	if f.Settings == nil {
		return fault.New(fault.Forbidden, "this broker does not support dynamic configuration")
	}
	return f.Settings.AlterSettings(ctx, on, controller.ConfigChange{Ops: ops}, false)
}

// settings parses the body as java.util.Properties does.
func settings(r *handler.Request) (ops []controller.ConfigOp, err error) {
	all, err := properties.Parse(text.Decode(string(r.Body)))
	switch {
	case err != nil:
		return nil, fault.New(fault.Invalid, "cannot parse settings: %v", err)
	case len(all) == 0:
		return nil, fault.New(fault.Invalid, "the request contains no settings")
	}
	for _, p := range all {
		ops = append(ops, setConfig(p.Key, p.Value))
	}
	return ops, nil
}

// propertyLines formats settings for java.util.Properties.
func propertyLines(settings map[string]string) string {
	var b strings.Builder
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&b, "%s=%s\n", name, escape.Replace(settings[name]))
	}
	return b.String()
}

// levelText formats a delay in the syntax of messageDelayLevel.
func levelText(d time.Duration) string {
	for _, u := range []struct {
		unit time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}} {
		if d >= u.unit && d%u.unit == 0 {
			return itoa(int64(d/u.unit)) + u.name
		}
	}
	return itoa(int64(d/time.Second)) + "s"
}
