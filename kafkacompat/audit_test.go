package kafkacompat

import (
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestAuditResourceNames: the audit log names a request's resources and contains no secrets.
func TestAuditResourceNames(t *testing.T) {
	topic := "orders"
	for _, test := range []struct {
		request kmsg.Request
		want    string
	}{
		{
			&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "orders"}, {Topic: "billing"}}},
			"orders,billing",
		},
		{&kmsg.DeleteTopicsRequest{TopicNames: []string{"a", "b", "c", "d", "e", "f"}}, "a,b,c,d,e"},
		{&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}}, "orders"},
		{&kmsg.DeleteGroupsRequest{Groups: []string{"billing"}}, "billing"},
		{&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceName: "orders",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("5")}}}}},
			"orders,retention.ms"},
		{
			&kmsg.AlterUserSCRAMCredentialsRequest{
				Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
					{Name: "alice", Salt: []byte("salt"), SaltedPassword: []byte("secret")},
				},
			}, "alice",
		},
	} {
		if got := strings.Join(resourceNames(reflect.ValueOf(test.request).Elem()), ","); got != test.want {
			t.Errorf("%T: %s, want %s", test.request, got, test.want)
		}
	}
}
