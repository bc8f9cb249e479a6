package rocketcompat

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/protocol/remoting"
	"github.com/duolog/duolog/service/env"
)

func groupRequest(code remoting.RequestCode, body string) *remoting.Command {
	r := remoting.NewRequest(code)
	r.Body = []byte(body)
	return r
}

// Tools can create, describe, update and delete groups.
func TestToolsManageGroups(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	show := func(group string) string {
		response := c.call(remoting.NewRequest(remoting.GetSubscriptionGroupConfig).Field("group", group))
		wantCode(t, response, remoting.Success)
		return string(response.Body)
	}
	wantCode(t, c.call(remoting.NewRequest(remoting.GetSubscriptionGroupConfig).Field("group", "g")),
		remoting.SubscriptionGroupNotExist)
	wantCode(t, c.call(groupRequest(remoting.UpdateAndCreateSubscriptionGroup, `{"groupName":"g"}`)), remoting.Success)
	plain :=
		`{"attributes":{},"brokerId":0,"consumeBroadcastEnable":true,"consumeEnable":true,"consumeFromMinEnable":true,"consumeMessageOrderly":false,` +
			`"consumeTimeoutMinute":15,"groupName":"g","groupRetryPolicy":{"type":"CUSTOMIZED"},"groupSysFlag":0,"notifyConsumerIdsChangedEnable":true,` +
			`"retryMaxTimes":16,"retryQueueNums":1,"whichBrokerWhenConsumeSlowly":1}`
	if got := show("g"); got != plain {
		t.Errorf("group is %s, want %s", got, plain)
	}
	wantCode(t, c.call(groupRequest(remoting.UpdateAndCreateSubscriptionGroup,
		`{"attributes":{},"brokerId":0,"consumeBroadcastEnable":false,`+
			`"consumeEnable":true,"consumeFromMinEnable":false,"groupName":"g","groupRetryPolicy":{"type":"EXPONENTIAL"},`+
			`"notifyConsumerIdsChangedEnable":false,"retryMaxTimes":2,"retryQueueNums":3}`)), remoting.Success)
	var changed remoting.SubscriptionGroup
	if err := json.Unmarshal([]byte(show("g")), &changed); err != nil || changed.BroadcastEnable ||
		!changed.FromMinEnable || changed.NotifyChange ||
		changed.RetryMax != 2 || changed.RetryQueues != 3 || changed.RetryPolicy.Exponential.Multiplier != 2 {
		t.Errorf("group is %+v, %v", changed, err)
	}
	for _, rejected := range []string{`{}`, `{"groupName":"no group"}`, `{"groupName":"g","brokerId":1}`,
		`{"groupName":"g","groupSysFlag":1}`,
		`{"groupName":"g","attributes":{"+priority.factor":"3"}}`, `{"groupName":"g","retryMaxTimes":-1}`,
		`{"groupName":"g","retryQueueNums":1000}`,
		`{"groupName":"g","groupRetryPolicy":{"type":"EXPONENTIAL","exponentialRetryPolicy":{"initial":0,"max":1,"multiplier":2}}}`, `[`} {
		response := c.call(groupRequest(remoting.UpdateAndCreateSubscriptionGroup, rejected))
		wantCode(t, response, remoting.InvalidParameter)
	}
	wantCode(t, c.call(groupRequest(remoting.UpdateAndCreateSubscriptionGroupList,
		`{groupConfigList:[{"groupName":"a"},{"groupName":"b","retryMaxTimes":5}]}`)), remoting.Success)
	wantCode(t, c.call(heartbeatRequest("m@1", "online", "*")), remoting.Success)
	wantCode(t,
		c.call(remoting.NewRequest(remoting.UpdateConsumerOffset).Field("consumerGroup", "far").Field("topic", "T").
			Field("queueId", "0").Field("commitOffset", "0")), remoting.Success)
	forbid := func(fields ...remoting.Field) string {
		r := remoting.NewRequest(remoting.UpdateAndGetGroupForbidden).Field("group", "a").Field("topic", "T")
		r.Fields = append(r.Fields, fields...)
		response := c.call(r)
		wantCode(t, response, remoting.Success)
		return string(response.Body)
	}
	if got := forbid() + forbid(with("readable", "false")); got !=
		`{"group":"a","readable":true,"topic":"T"}{"group":"a","readable":false,"topic":"T"}` {
		t.Errorf("forbidden: %s", got)
	}
	response := c.call(remoting.NewRequest(remoting.GetAllSubscriptionGroupConfig))
	wantCode(t, response, remoting.Success)
	var table remoting.SubscriptionGroupTable
	must.OK(t, json.Unmarshal(response.Body, &table))
	if got := fmt.Sprint(slices.Sorted(maps.Keys(table.Groups)), table.Groups["b"].RetryMax,
		table.Forbidden); got != "[a b far g online] 5 map[a:map[T:4]]" {
		t.Errorf("groups are %s", got)
	}
	for _, group := range []string{"g", "far"} {
		wantCode(t, c.call(remoting.NewRequest(remoting.DeleteSubscriptionGroup).Field("groupName", group).
			Field("cleanOffset", "true")), remoting.Success)
		wantCode(t, c.call(remoting.NewRequest(remoting.GetSubscriptionGroupConfig).Field("group", group)),
			remoting.SubscriptionGroupNotExist)
	}
}

// Group settings affect pulls, the start offset of new groups, and member notifications.
func TestGroupSettingsTakeEffect(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	set := func(fields string) {
		t.Helper()
		wantCode(t, c.call(groupRequest(remoting.UpdateAndCreateSubscriptionGroup, `{"groupName":"cg"`+fields+`}`)),
			remoting.Success)
	}
	rejected := func(reason string) {
		t.Helper()
		response := c.call(pullRequest("T", 0, 0))
		wantCode(t, response, remoting.NoPermission)
		if got := field(t, response, "forbiddenType"); got != reason || response.Remark == "" {
			t.Errorf("forbidden by %s: %s", got, response.Remark)
		}
	}
	wantCode(t, c.call(sendV2("T", 0, "x", "")), remoting.Success)
	set(`,"consumeEnable":false`)
	rejected("2")
	set(`,"consumeBroadcastEnable":false`)
	wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.Success)
	r := heartbeatRequest("m@1", "cg", "*")
	r.Body = []byte(strings.Replace(string(r.Body), "CLUSTERING", "BROADCASTING", 1))
	wantCode(t, c.call(r), remoting.Success)
	rejected("4")
	set("")
	wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.Success)
	forbid := remoting.NewRequest(remoting.UpdateAndGetGroupForbidden).Field("group", "cg").Field("topic", "T")
	wantCode(t, c.call(forbid.Field("readable", "false")), remoting.Success)
	rejected("5")
	wantCode(t, c.call(forbid.Field("readable", "true")), remoting.Success)
	wantCode(t, c.call(pullRequest("T", 0, 0)), remoting.Success)

	query := remoting.NewRequest(remoting.QueryConsumerOffset).Field("consumerGroup", "cg").Field("topic", "T").
		Field("queueId", "0")
	wantCode(t, c.call(query), remoting.Success)
	set(`,"consumeFromMinEnable":false,"notifyConsumerIdsChangedEnable":false`) // mqadmin's defaults
	wantCode(t, c.call(query), remoting.Success)
	no := "false"
	must.OK(t, controller.AlterGroup(t.Context(), n,
		controller.ConfigChange{Name: "cg", Ops: []controller.ConfigOp{{Name: controller.FromMinEnable, Value: &no}}}))
	wantCode(t, c.call(query), remoting.QueryNotFound)
	wantCode(t, c.call(heartbeatRequest("m@1", "cg", "*")), remoting.Success)
	other := dial(t, n.broker(), remoting.EncodingJSON)
	wantCode(t, other.call(heartbeatRequest("m@2", "cg", "*")), remoting.Success)
	wantCode(t, c.call(query), remoting.QueryNotFound)
	if len(c.pushed) != 0 {
		t.Errorf("the member was notified: %+v", c.pushed[0])
	}
}

// TestGroupAutoCreationDisabled checks that with autoCreateSubscriptionGroup=false, only explicitly created or existing
// groups can consume.
func TestGroupAutoCreationDisabled(t *testing.T) {
	n := openNode(t, vfs.NewMemory(), func(o *env.Options) { o.TraceOn = false })
	n.topic("T", 1)
	c := dial(t, n.broker(), remoting.EncodingJSON)
	sent := c.call(sendV2("T", 0, "x", ""))
	wantCode(t, sent, remoting.Success)
	if !slices.Contains(sent.Fields, with("TRACE_ON", "false")) {
		t.Errorf("traceOn=false: %+v", sent.Fields)
	}
	wantCode(t, c.call(heartbeatRequest("m@1", "old", "*")), remoting.Success)
	o := *n.service.Options()
	o.NoAutoCreateGroups = true
	must.OK(t, n.service.Configure(o))
	wantCode(t, c.call(heartbeatRequest("m@1", "new", "*")), remoting.Success)
	if n.clients.HasMembers("new") {
		t.Error("an unknown group has members")
	}
	pull := func(group string) *remoting.Command {
		return c.call(pullRequest("T", 0, 0, with("consumerGroup", group)))
	}
	rejected := pull("new")
	wantCode(t, rejected, remoting.SubscriptionGroupNotExist)
	if !strings.Contains(rejected.Remark,
		"group auto-creation is disabled (rocketmq.auto.create.groups.enable)") {
		t.Error(rejected.Remark)
	}
	wantCode(t, c.call(groupRequest(remoting.UpdateAndCreateSubscriptionGroup, `{"groupName":"new"}`)),
		remoting.Success)
	for _, group := range []string{"new", "old", "TOOLS_CONSUMER"} {
		wantCode(t, pull(group), remoting.Success)
	}
}
