package broker

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/remoting"
)

// call sends a request with a body and field pairs to the name server. It returns the response, or the error as text.
func (a *admin) call(code remoting.RequestCode, body string, fields ...string) (*remoting.Command, string) {
	r := remoting.NewRequest(code)
	r.Body = []byte(body)
	for pair := range slices.Chunk(fields, 2) {
		r.Field(pair[0], pair[1])
	}
	response, err := a.client.Call(testContext(a.t), r)
	return response, errorText(err)
}

// body is like call for a request that must succeed.
func (a *admin) body(code remoting.RequestCode, body string, fields ...string) string {
	a.t.Helper()
	response, errText := a.call(code, body, fields...)
	if errText != "" {
		a.t.Fatalf("%v: %s", code, errText)
	}
	return string(response.Body)
}

func (a *admin) syncStateSet(broker string) remoting.SyncStateSet {
	a.t.Helper()
	var sets remoting.SyncStateSets
	must.OK(a.t, json.Unmarshal([]byte(a.body(remoting.ControllerGetSyncStateData, `["`+broker+`"]`)), &sets))
	return sets.Brokers[broker]
}

// An operator moves a broker's master and replaces a lost replica. Leaders can also change spontaneously, so requests
// are retried until they take effect.
func TestElectMasterAndCleanReplica(t *testing.T) {
	options := threeNodes(t)
	a := newAdmin(t, openTogether(t, options))
	name := a.brokers[0].Name
	shard := func() *image.Shard {
		s, _ := a.nodes[0].meta.Image().ShardByName(name)
		return s
	}
	await(t, "the controller has three voters", func() bool {
		response, errText := a.call(remoting.ControllerGetMetadataInfo, "")
		if errText != "" {
			return false
		}
		voters, _ := response.Fields.Get("peers")
		return strings.Count(voters, ":127.0.0.1:") == 3
	})
	var to image.NodeID
	var epoch string
	await(t, "a follower is elected", func() bool {
		s := shard()
		to = slices.DeleteFunc(s.Nodes()[1:], func(id image.NodeID) bool { return id == s.Leader })[0]
		response, errText := a.call(remoting.ControllerElectMaster, "", "brokerName", name, "brokerId", fmt.Sprint(to))
		if errText == "" {
			epoch, _ = response.Fields.Get("masterEpoch")
		}
		return errText == ""
	})
	await(t, "it is the master, and preferred", func() bool {
		set := a.syncStateSet(name)
		return set.Master == int64(to) && len(set.InSync) == 3 && shard().Replicas[0].Node == to
	})
	await(t, "the commitlog has its epoch", func() bool {
		response, errText := a.call(remoting.GetBrokerEpochCache, "", "bname", name)
		if errText != "" {
			return false
		}
		var shown remoting.BrokerEpochs
		must.OK(t, json.Unmarshal(response.Body, &shown))
		elected, err := strconv.Atoi(epoch)
		must.OK(t, err)
		i := slices.IndexFunc(shown.Epochs, func(e remoting.BrokerEpoch) bool { return int(e.Epoch) >= elected })
		return i > 0 && shown.Epochs[i-1].Start < shown.Epochs[i].Start &&
			shown.Epochs[i-1].End == shown.Epochs[i].Start
	})

	open(t, joiningNode(t, options[0], 4))
	await(t, "the new node has a shard", func() bool {
		return slices.ContainsFunc(slices.Collect(a.nodes[0].meta.Image().Shards()), func(s *image.Shard) bool {
			return s.Replicas[0].Node == 4
		})
	})
	if n := a.nodes[0].meta.Image().ShardCount(); n != 4 {
		t.Errorf("four nodes have %d shards: the former master must get no new one", n)
	}
	gone := a.nodes[2].id()
	must.OK(t, a.nodes[2].Close())
	await(t, "the stopped replica is shown", func() bool {
		return slices.Contains(a.syncStateSet(name).NotInSync, remoting.BrokerReplica{Broker: name, ID: int64(gone)})
	})
	await(t, "node 4 has its place", func() bool {
		a.call(remoting.CleanBrokerData, "", "brokerName", name, "brokerControllerIdsToClean", fmt.Sprint(gone))
		return !slices.Contains(shard().Nodes(), gone) && slices.Contains(shard().Nodes(), 4)
	})
}

func TestRejectedToolRequests(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	a := newAdmin(t, []*Broker{b})
	self := fmt.Sprint(b.id())
	for _, tt := range []struct {
		code   remoting.RequestCode
		body   string
		fields []string
		want   string
	}{
		{remoting.ControllerElectMaster, "", []string{"brokerId", self}, "already"},
		{remoting.ControllerElectMaster, "", []string{"brokerId", "4294967297"}, "has no replica"},
		{remoting.ControllerElectMaster, "", []string{"clusterName", "other"}, `not "other"`},
		{remoting.ControllerElectMaster, "", []string{"brokerName", "other"}, `broker "other" does not exist`},
		{remoting.CleanBrokerData, "", nil, "cannot remove all of"},
		{remoting.CleanBrokerData, "", []string{"brokerControllerIdsToClean", self}, "stop it first"},
		{
			remoting.CleanBrokerData, "", []string{"brokerControllerIdsToClean", self, "isCleanLivingBroker", "true"},
			"no node is available",
		},
		{remoting.ControllerGetSyncStateData, "{", nil, "body"},
		{remoting.UpdateControllerConfig, "enableElectUncleanMaster=true", nil, "Raft"},
		{remoting.SetCommitLogReadMode, "", []string{"READ_AHEAD_MODE", "2"}, "must be 0"},
		{remoting.ExportRocksDBConfig, "", []string{"configType", "topics;users"}, "must name"},
	} {
		if _, got := a.call(tt.code, tt.body,
			append([]string{"brokerName", a.brokers[0].Name}, tt.fields...)...); !strings.Contains(got, tt.want) {
			t.Errorf("%v %v: %q, want %q", tt.code, tt.fields, got, tt.want)
		}
	}
}

func TestNameServerAndControllerConfigs(t *testing.T) {
	b := open(t, testOptions(vfs.NewMemory()))
	a := newAdmin(t, []*Broker{b})
	ensure(t, b, "T", 1)
	a.body(remoting.PutKVConfig, "", "namespace", "ORDER_TOPIC_CONFIG", "key", "T", "value", "broker-0:1")
	for _, on := range []bool{false, true} {
		line := fmt.Sprintf("orderMessageEnable=%t\n", on)
		a.body(remoting.UpdateNameServerConfig, line)
		route := a.body(remoting.GetRouteInfoByTopic, "", "topic", "T")
		if strings.Contains(route, "broker-0:1") != on ||
			!strings.Contains(a.body(remoting.GetNameServerConfig, ""), line) {
			t.Errorf("%q does not hold; the route is %s", line, route)
		}
	}
	const line = "auto.leader.rebalance.enable=false\n"
	a.body(remoting.UpdateControllerConfig, line)
	if !b.now().Placement.KeepLeaders || len(b.meta.Image().NodeSettings(image.NoNode)) != 1 ||
		!strings.Contains(a.body(remoting.GetControllerConfig, ""), line) {
		t.Errorf("%q does not hold for all nodes", line)
	}
}

func TestExportAsJSON(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	b := open(t, o)
	a := newAdmin(t, []*Broker{b})
	must.OK(t, put(t, b, ensure(t, b, "T", 1), 0))
	a.body(remoting.UpdateConsumerOffset, "", "consumerGroup", "g", "topic", "T", "queueId", "0", "commitOffset", "1")
	a.body(remoting.ExportRocksDBConfig, "", "configType", "topics;subscriptionGroups;consumerOffsets;")
	for name, want := range map[string]string{"topics.json": `"topicName":"T"`,
		"subscriptionGroup.json": `"groupName":"g"`, "consumerOffset.json": `"T@g":{"0":1}`} {
		got, err := vfs.ReadFile(o.FS, path.Join(o.DataDir, "export/0", name), 1<<20)
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %s: %s, %v", name, want, got, err)
		}
	}
	must.OK(t, b.Close())
	open(t, o) // the export directory does not affect startup
}

// advisedFS records whether the last advice on one of its files disabled read-ahead.
type advisedFS struct {
	vfs.FS
	random atomic.Bool
}

type advisedFile struct {
	vfs.File
	fs *advisedFS
}

func (fs *advisedFS) Create(name string) (vfs.File, error) {
	f, err := fs.FS.Create(name)
	return advisedFile{f, fs}, err
}

func (fs *advisedFS) OpenReadWrite(name string) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name)
	return advisedFile{f, fs}, err
}

func (f advisedFile) SetReadAhead(on bool) error {
	f.fs.random.Store(!on)
	return nil
}

func TestReadAheadMode(t *testing.T) {
	fs := &advisedFS{FS: vfs.NewMemory()}
	b := open(t, testOptions(fs))
	a := newAdmin(t, []*Broker{b})
	must.OK(t, put(t, b, ensure(t, b, "T", 1), 0))
	store, _ := b.shards.Store(0)
	location, err := store.Log().Locate(store.Log().Applied())
	must.OK(t, err)
	for _, mode := range []string{"1", "0"} {
		a.body(remoting.SetCommitLogReadMode, "", "READ_AHEAD_MODE", mode)
		must.OK(t, store.Log().ReadAt(t.Context(), location, 0, nil))
		if fs.random.Load() != (mode == "1") {
			t.Errorf("mode %s has not reached the segment's file", mode)
		}
	}
}

// Tools configure one broker at a time. A value set on all brokers is stored once, but must still be removable from one
// broker at a time.
func TestGroupSettingsRemovedPerBroker(t *testing.T) {
	a := newAdmin(t, openTogether(t, threeNodes(t)))
	send := func(broker int, code remoting.RequestCode, body string) (response *remoting.Command) {
		await(t, code.String(), func() bool {
			r := remoting.NewRequest(code).Field("groupName", "g")
			r.Body = []byte(body)
			var err error
			response, err = a.client.CallBroker(testContext(t), a.brokers[broker], r)
			return err == nil
		})
		a.catchUp()
		return response
	}
	ensure(t, a.nodes[0], "T", 3)
	send(0, remoting.SetMessageRequestMode, `{"topic":"T","consumerGroup":"g","mode":"POP"}`)
	for i := range a.brokers {
		send(i, remoting.UpdateColdDataFlowConfig, "g=7")
	}
	for removed := range a.brokers {
		send(removed, remoting.RemoveColdDataFlowConfig, "g")
		for i := range a.brokers {
			if shown := send(i, remoting.GetColdDataFlowInfo, "").
				Body; strings.Contains(string(shown), `"g":7`) != (i > removed) {
				t.Errorf("after the removal on broker %d, broker %d shows %s", removed, i, shown)
			}
		}
	}
	send(0, remoting.DeleteSubscriptionGroup, "")
	if shown := send(0, remoting.GetAllSubscriptionGroupConfig, "").Body; strings.Contains(string(shown), `"g"`) {
		t.Errorf("a deleted group that popped is still listed: %s", shown)
	}
}

func TestCreateRetryAndDeadLetterTopics(t *testing.T) {
	a := newAdmin(t, []*Broker{open(t, testOptions(vfs.NewMemory()))})
	for _, name := range []string{"%RETRY%shop%g", "%DLQ%g"} {
		a.must(0, setTopic(name, 2, 6))
		if a.route(name) != "0:2/2/6" {
			t.Errorf("%s has the route %s", name, a.route(name))
		}
	}
	if code := a.send(0, setTopic("%DLQ%", 1, 6)); code != remoting.InvalidParameter {
		t.Errorf("dead letters of no group: %v", code)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
