package httpapi

import (
	"cmp"
	"fmt"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker/stats"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

type delayedQuery struct {
	limited
	Topic string `query:"topic"`
	Key   string `query:"key"`
}

type delayedList struct {
	Pending int64     `json:"pending"`
	Delayed []delayed `json:"delayed"`
}

type delayed struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Due       int64  `json:"due"`
	Records   int    `json:"records"`
	Bytes     int    `json:"bytes"`
	UniqKey   string `json:"uniqKey"`
	Keys      string `json:"keys"`
	Tag       string `json:"tag"`
	Handle    string `json:"handle"`

	Operations operations `json:"operations"` // on the topic
}

func listDelayed(c *call, r *client.Client, in delayedQuery) (delayedList, error) {
	list, err := admin.ListDelayed(c.ctx, r, c.rocketName(in.Topic), in.Key, in.limit())
	if err != nil {
		return delayedList{}, err
	}
	out := delayedList{list.Pending, []delayed{}}
	for _, m := range list.Delayed {
		out.Delayed = append(out.Delayed, delayed{
			m.Topic, admin.PartitionOf(m.Partition, m.QueueID), m.Due, m.Records, m.Bytes, m.UniqKey, m.Keys, m.Tag,
			m.Handle, c.topicOperations(m.Topic),
		})
	}
	return out, nil
}

type dueQuery struct {
	Topic   string `query:"topic"`
	SpanMs  int64  `query:"spanMs" max:"315360000000"` // ten years
	Buckets int    `query:"buckets" max:"1000"`
}

type due struct {
	From    int64   `json:"from"`
	StepMs  int64   `json:"stepMs"`
	Counts  []int64 `json:"counts"`
	Partial bool    `json:"partial"`
	Silent  []int32 `json:"silent"`
}

func countDue(c *call, in dueQuery) (due, error) {
	q := stats.DueQuery{Topic: in.Topic, From: time.Now().UnixMilli(), Buckets: cmp.Or(in.Buckets, 60)}
	q.Step = (cmp.Or(in.SpanMs, time.Hour.Milliseconds())-1)/int64(q.Buckets) + 1
	sum, silent, err := c.node.Due(c.ctx, c.caller, q)
	return due{q.From, q.Step, sum.Counts, sum.Partial, silent}, err
}

type recall struct {
	Handles []string `json:"handles"`
}

type recalled struct {
	Recalled int `json:"recalled"`
}

func recallDelayed(c *call, r *client.Client, in struct{ Body recall }) (out recalled, err error) {
	for _, handle := range in.Body.Handles {
		if _, _, err := admin.Recall(c.ctx, r, handle); err != nil {
			return out, fmt.Errorf("%w (%s already recalled)", err, text.Count(out.Recalled, "message"))
		}
		out.Recalled++
	}
	return out, nil
}

type earlyDelivery struct {
	Handles []string `json:"handles,omitempty"`
	Topic   string   `json:"topic,omitempty"`
}

type delivered struct {
	Delivered int64 `json:"delivered"`
}

func deliverDelayed(c *call, r *client.Client, in struct{ Body earlyDelivery }) (delivered, error) {
	if (in.Body.Topic == "") == (len(in.Body.Handles) == 0) {
		return delivered{}, invalid("specify either topic or handles")
	}
	n, err := admin.DeliverNow(c.ctx, r, c.rocketName(in.Body.Topic), in.Body.Handles)
	return delivered{n}, err
}
