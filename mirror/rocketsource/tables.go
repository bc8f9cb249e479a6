package rocketsource

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/duolog/duolog/protocol/remoting"
)

// pageSize is the number of topics or groups in one response. Older brokers ignore the paging fields, and
// return the whole table without its size (class AdminBrokerProcessor).
const pageSize = 2000

// page is a part of a broker's table of topics or groups.
type page struct {
	Version json.RawMessage                 `json:"dataVersion"`
	Topics  map[string]remoting.TopicConfig `json:"topicConfigTable"`
	Static  map[string]json.RawMessage      `json:"topicQueueMappingDetailMap"`
	Groups  map[string]json.RawMessage      `json:"subscriptionGroupTable"`
}

func (p *page) size() int { return len(p.Topics) + len(p.Groups) }

// table names the request for a table, and its paging fields.
type table struct {
	code                remoting.RequestCode
	first, limit, total string
}

var (
	topicTable = table{remoting.GetAllTopicConfig, "topicSeq", "maxTopicNum", "totalTopicNum"}
	groupTable = table{remoting.GetAllSubscriptionGroupConfig, "groupSeq", "maxGroupNum", "totalGroupNum"}
)

// caller sends a request to a broker.
type caller func(context.Context, *remoting.Command, ...remoting.ResponseCode) (*remoting.Command, error)

// read returns the whole table. A broker whose table has changed since the previous page starts again at the first.
func (t table) read(ctx context.Context, call caller) (all page, _ error) {
	for {
		r := remoting.NewRequest(t.code).IntField(t.first, int64(all.size())).IntField(t.limit, pageSize).
			Field(remoting.EffectiveConfigsField, "true")
		if all.Version != nil {
			r.Field("dataVersion", string(all.Version))
		}
		response, err := call(ctx, r)
		if err != nil || len(response.Body) == 0 {
			return all, err
		}
		next := page{
			Topics: map[string]remoting.TopicConfig{}, Static: map[string]json.RawMessage{},
			Groups: map[string]json.RawMessage{},
		}
		if err := remoting.DecodeResponse(response.Body, &next); err != nil {
			return all, fmt.Errorf("%v: %w", t.code, err)
		}
		before := 0
		if all.Version != nil && string(next.Version) == string(all.Version) {
			before = all.size()
			next.Topics = merged(all.Topics, next.Topics)
			next.Static = merged(all.Static, next.Static)
			next.Groups = merged(all.Groups, next.Groups)
		}
		all = next
		if _, paged := response.Fields.Get(t.total); !paged {
			return all, nil
		}
		fields := response.Reader()
		switch total := fields.Int64(t.total); {
		case fields.Err() != nil, int64(all.size()) >= total:
			return all, fields.Err()
		case all.size() == before || all.Version == nil:
			return all, fmt.Errorf("%v: the broker returns only %d of %d entries", t.code, all.size(), total)
		}
	}
}

func merged[V any](into, more map[string]V) map[string]V {
	if into == nil {
		return more
	}
	maps.Copy(into, more)
	return into
}
