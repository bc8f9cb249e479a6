package rocketcompat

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
)

// brokerConfig serves GET_BROKER_CONFIG: a broker's settings in properties format. It includes the settings that
// RocketMQ's tools expect and all that setNodeConfig accepts, but only those that have an effect. The node's Kafka
// address is added as a duolog extension.
func brokerConfig(r *request) *remoting.Command {
	f, img, endpoint := r.front, r.front.cluster.Image(), r.endpoint()
	s, err := f.shard(img, endpoint, "")
	if err != nil {
		return r.failure(err)
	}
	o := f.options()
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
	if address, ok := f.address(img, endpoint, f.cluster.NodeID(), s.ID); ok {
		if host, port, err := net.SplitHostPort(address); err == nil {
			settings["brokerIP1"], settings["listenPort"] = host, port
		}
	}
	if address, ok := f.kafkaAddress(img, endpoint); ok {
		settings[remoting.KafkaAddress] = address
	}
	if f.settings != nil {
		all := f.settings.BrokerSettings()
		maps.Copy(all, settings) // prefer the addresses that the client can reach to the configured ones
		settings = all
	}
	response := r.body([]byte(propertyLines(settings)), nil)
	return response.Field("version", string(remoting.EncodeBody(remoting.DataVersion{})))
}

// nodeConfig serves GET_NAMESRV_CONFIG and GET_CONTROLLER_CONFIG. A node is broker, name server and controller, with
// one set of settings.
func nodeConfig(r *request) *remoting.Command {
	settings := map[string]string{
		"clusterTest": "false", "orderMessageEnable": strconv.FormatBool(!r.front.options().NoOrderRoutes),
		"returnOrderTopicConfigToBroker": "true",
		"enableElectUncleanMaster":       "false",
	}
	if r.front.settings != nil {
		maps.Copy(settings, r.front.settings.BrokerSettings())
	}
	return r.body([]byte(propertyLines(settings)), nil)
}

// setNodeConfig serves UPDATE_BROKER_CONFIG and UPDATE_NAMESRV_CONFIG. It applies the settings in the body to this
// running node, atomically.
func setNodeConfig(ctx context.Context, r *request) *remoting.Command {
	ops, err := r.settings()
	if err != nil {
		return r.failure(err)
	}
	return r.done(r.front.alterSettings(ctx, r.front.cluster.NodeID(), ops...))
}

// setClusterConfig serves UPDATE_CONTROLLER_CONFIG. Any node can become the controller, so the change applies to all
// nodes.
func setClusterConfig(ctx context.Context, r *request) *remoting.Command {
	ops, err := r.settings()
	if err != nil {
		return r.failure(err)
	}
	return r.done(r.front.alterSettings(ctx, image.NoNode, ops...))
}

// setReadAhead serves SET_COMMITLOG_READ_MODE, whose modes are those of madvise. Tools print the remark.
func setReadAhead(ctx context.Context, r *request) *remoting.Command {
	mode, _ := r.Fields.Get("READ_AHEAD_MODE")
	if mode != "0" && mode != "1" {
		return r.failure(reject(remoting.InvalidParameter,
			"READ_AHEAD_MODE is %q; it must be 0 (read ahead) or 1 (random reads)", clip(mode)))
	}
	if err := r.front.alterSettings(ctx, r.front.cluster.NodeID(),
		setConfig("dataReadAheadEnable", strconv.FormatBool(mode == "0"))); err != nil {
		return r.failure(err)
	}
	return r.Response(remoting.Success, "success, mode: "+mode)
}

func (f *Front) alterSettings(ctx context.Context, on image.NodeID, ops ...controller.ConfigOp) error {
	if f.settings == nil {
		return reject(remoting.NoPermission, "this broker does not support dynamic configuration")
	}
	return f.settings.AlterSettings(ctx, on, controller.ConfigChange{Ops: ops}, false)
}

// settings parses the body as java.util.Properties does.
func (r *request) settings() (ops []controller.ConfigOp, err error) {
	all, err := properties.Parse(text.Decode(string(r.Body)))
	switch {
	case err != nil:
		return nil, reject(remoting.InvalidParameter, "cannot parse settings: %v", err)
	case len(all) == 0:
		return nil, reject(remoting.InvalidParameter, "the request contains no settings")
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
