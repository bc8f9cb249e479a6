package kafkasource

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
)

var orders = source.Address{Topic: "orders"}

func TestTopicConfigsOfNewTopics(t *testing.T) {
	for _, c := range []struct {
		compact, keepAll bool
		want             string
	}{
		{false, false, "delete 7"}, {true, false, "compact,delete 7"},
		{true, true, "compact 7"}, {false, true, "delete -1"},
	} {
		configs := topicConfigs(&image.Settings{Compact: c.compact, KeepAll: c.keepAll, RetentionMs: 7})
		if got := *configs["cleanup.policy"] + " " + *configs["retention.ms"]; got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// ErrRejected makes the writer build the batch again, so it must not be returned while the outcome is unknown.
func TestAppendOutcomes(t *testing.T) {
	for _, c := range []struct {
		response *kerr.Error
		at       source.Address
		err      string
		rejected bool
	}{
		{nil, orders, "", false},
		{kerr.MessageTooLarge, orders, "raise the topic's max.message.bytes", true},
		{kerr.OutOfOrderSequenceNumber, orders, "OUT_OF_ORDER", true},
		{kerr.NotEnoughReplicasAfterAppend, orders, "(details)", false},
		{kerr.TopicAuthorizationFailed, orders, `lacks Write on topic "orders"`, false},
		{nil, source.Address{Topic: "orders", TopicID: image.UUID{2}}, "recreated", false},
		{nil, source.Address{Topic: "orders", Queue: source.Queue{Number: 1}}, "has no leader", false},
		{nil, source.Address{Topic: "secret"}, `lacks Describe on topic "secret"`, false},
	} {
		partitions := []kmsg.ProduceResponseTopicPartition{
			{ErrorCode: codeOf(c.response), ErrorMessage: new("details"), BaseOffset: 10},
		}
		response := &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: partitions}}}
		serve(t, script{kmsg.Produce: always(response)}, func(t *testing.T, d *Destination) {
			offset, err := d.Append(t.Context(), c.at, batchAt(0))
			checkError(t, err, c.err)
			if errors.Is(err, source.ErrRejected) != c.rejected || (err == nil && offset != 10) {
				t.Errorf("%+v: got offset %d and %v", c, offset, err)
			}
		})
	}
}

func TestScanPages(t *testing.T) {
	for _, c := range []struct {
		response   *kerr.Error
		from, next int64
	}{{nil, 6, 8}, {kerr.OffsetOutOfRange, 12, 12}} {
		serve(t, script{kmsg.Fetch: fetched(c.response, batchAt(6))}, func(t *testing.T, d *Destination) {
			page, err := d.Scan(t.Context(), orders, c.from)
			must.OK(t, err)
			if page.Next != c.next || page.Start != 3 || page.End != 10 {
				t.Errorf("%+v: got %+v", c, page)
			}
		})
	}
}

func TestLayoutNeedsEveryPartition(t *testing.T) {
	serve(t, nil, func(t *testing.T, d *Destination) {
		for topic, want := range map[string]string{
			"absent": "", "orders": "partition 1", "secret": `lacks Describe on topic "secret"`,
		} {
			_, err := d.Layout(t.Context(), []string{topic})
			checkError(t, err, want)
		}
	})
}

func TestMissingRights(t *testing.T) {
	serve(t, script{kmsg.DescribeGroups: always(&kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{
		{Group: "allowed", AuthorizedOperations: 1 << kmsg.ACLOperationRead},
		{Group: "undisclosed", AuthorizedOperations: math.MinInt32},
		{Group: "visible", AuthorizedOperations: 1 << kmsg.ACLOperationDescribe},
		{Group: "secret", ErrorCode: kerr.GroupAuthorizationFailed.Code},
	}})}, func(t *testing.T, d *Destination) {
		got, err := d.MissingRights(t.Context(), []string{"orders", "absent"},
			[]string{"allowed", "undisclosed", "visible", "secret"})
		must.OK(t, err)
		want := []string{
			lacks(`Write on topic "orders"`), lacks(`Read on group "visible"`), lacks(`Read on group "secret"`),
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestPositionsUseTheGroupTypeOfTheSource(t *testing.T) {
	serve(t, groupsScript(), func(t *testing.T, d *Destination) {
		groups := []*source.GroupAt{{Name: "workers"}, {Name: "idle", Share: true}, {Name: "gone"}, {Name: "secret"}}
		must.OK(t, d.Positions(t.Context(), groups))
		for i, want := range []string{
			"true 5 <nil>", "false 4 <nil>", "false 0 <nil>", "false 0 " + lacks(`Describe on group "secret"`),
		} {
			g := groups[i]
			if got := fmt.Sprint(g.Share, g.Committed[orders], g.Err); got != want {
				t.Errorf("%s: got %s, want %s", g.Name, got, want)
			}
		}
	})
}

func TestCommitOutcomes(t *testing.T) {
	for _, c := range []struct {
		share    bool
		response *kerr.Error
		err      string
	}{
		{false, nil, ""}, {true, nil, ""},
		{false, kerr.UnknownMemberID, source.ErrGroupActive.Error()},
		{true, kerr.NonEmptyGroup, source.ErrGroupActive.Error()},
		{true, kerr.GroupAuthorizationFailed, `lacks Read on group "g"`},
	} {
		serve(t, script{
			kmsg.OffsetCommit: always(&kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{{
				Topic: "orders", Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: codeOf(c.response)}},
			}}}),
			kmsg.AlterShareGroupOffsets: always(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: codeOf(c.response)}),
		}, func(t *testing.T, d *Destination) {
			g := &source.GroupAt{Name: "g", Share: c.share}
			checkError(t, d.Commit(t.Context(), g, []source.Offset{{Topic: "orders", Offset: 4}}), c.err)
		})
	}
}

func TestRecognizesDuologByTopicConfigs(t *testing.T) {
	for config, want := range map[string]bool{"flush.ms": false, "rocketmq.message.type": true} {
		serve(t, script{kmsg.DescribeConfigs: configs(nil, config)}, func(t *testing.T, d *Destination) {
			if got, err := d.isDuolog(t.Context(), []string{"orders"}); got != want || err != nil {
				t.Errorf("%s: got %v and %v", config, got, err)
			}
		})
	}
}

func TestToolsConnectionAuthenticates(t *testing.T) {
	s := script{
		kmsg.SASLHandshake: func(r kmsg.Request) kmsg.Response {
			if r.(*kmsg.SASLHandshakeRequest).Mechanism != "PLAIN" {
				return &kmsg.SASLHandshakeResponse{ErrorCode: kerr.UnsupportedSaslMechanism.Code}
			}
			return &kmsg.SASLHandshakeResponse{}
		},
		kmsg.SASLAuthenticate: func(r kmsg.Request) kmsg.Response {
			if string(r.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes) != "\x00app\x00right" {
				return &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.SaslAuthenticationFailed.Code}
			}
			return &kmsg.SASLAuthenticateResponse{}
		},
	}
	for _, c := range []struct{ mechanism, password, err string }{
		{"PLAIN", "right", ""},
		{"PLAIN", "wrong", "SASL_AUTHENTICATION_FAILED"},
		{"", "right", "UNSUPPORTED_SASL_MECHANISM"},
		{"SCRAM-SHA-512", "right", "UNSUPPORTED_SASL_MECHANISM"},
		{"GSSAPI", "right", "use SCRAM-SHA-256"},
	} {
		serve(t, s, func(t *testing.T, d *Destination) {
			d.config.User, d.config.Password = "app", c.password
			d.config.Mechanism = c.mechanism
			conn, err := d.dialAuthenticated(t.Context(), d.config.Addresses[0])
			checkError(t, err, c.err)
			if err == nil {
				must.OK(t, conn.Close())
			}
		})
	}
}
