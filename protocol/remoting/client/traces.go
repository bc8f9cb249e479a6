package client

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// clientTrace is a step reported by a client, with the id of its message.
type clientTrace struct {
	Step
	id string
}

// matches reports whether the trace belongs to the message with the unique id or, for a Kafka record, with one of the
// offset message ids.
func (t *clientTrace) matches(id string, offsetIDs []string) bool {
	if id != "" {
		return t.id == id
	}
	return slices.ContainsFunc(offsetIDs, func(offsetID string) bool { return samePosition(t.id, offsetID) })
}

// traceMessageLimit limits the trace messages read per key.
const traceMessageLimit = 64

// clientTraces returns the steps that clients reported for a key. RocketMQ clients report them if message tracing is
// enabled.
func (t *tracer) clientTraces(ctx context.Context, key string) ([]clientTrace, error) {
	found, err := t.client.Find(ctx, t.options.TraceTopic, Query{Key: key, Max: traceMessageLimit})
	if rejected := new(ResponseError); errors.As(err, &rejected) {
		return nil, nil // no client has written traces
	}
	if err != nil {
		return nil, err
	}
	var all []clientTrace
	for i := range found {
		all = append(all, readTraces(&found[i])...)
	}
	return all, nil
}

// tracesFromClients builds traces from client reports alone, for messages that are not stored in the cluster: recalled,
// rolled back or deleted messages.
func (t *tracer) tracesFromClients(ctx context.Context) ([]Trace, error) {
	all, err := t.clientTraces(ctx, t.key)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b clientTrace) int { return a.Time.Compare(b.Time) })
	var traces []Trace
	at := map[string]int{}
	for _, step := range all {
		i, ok := at[step.id]
		if !ok {
			i, at[step.id] = len(traces), len(traces)
			traces = append(traces, Trace{})
		}
		traces[i].Steps = append(traces[i].Steps, step.Step)
	}
	if len(traces) == 0 {
		return nil, errNoTrace(t.key, t.options.Topic)
	}
	return traces, nil
}

// Separators between the steps of a trace message and between the fields of a step (class TraceConstants).
const (
	traceStep = "\x02"
	traceWord = "\x01"
)

// readTraces parses the body of a trace message (class TraceDataEncoder). Any client can write to the trace topic, so
// malformed entries are skipped.
func readTraces(m *Message) []clientTrace {
	var all []clientTrace
	for step := range strings.SplitSeq(string(m.Body), traceStep) {
		words := strings.Split(step, traceWord)
		word := func(i int) string {
			if i < len(words) {
				return words[i]
			}
			return ""
		}
		var t clientTrace
		switch words[0] {
		case "Pub": // time region group topic id tags keys store-host length took kind offset-id success client
			t = clientTrace{
				Step: Step{Time: millis(word(1)), Event: StepSent, Group: word(3), TookMS: number32(word(10))},
				id:   word(5),
			}
			// older clients omit the offset id before it
			t.Failed = slices.Contains(words[min(12, len(words)):], "false")
		case "SubAfter": // order id took success keys code time group
			t = clientTrace{
				Step: Step{Time: millis(word(7)), Event: StepConsumed, Group: word(8), TookMS: number32(word(3)),
					Failed: word(4) == "false"}, id: word(2),
			}
		case "EndTransaction": // time region group topic id tags keys store-host kind transaction state checked
			t = clientTrace{Step: Step{Time: millis(word(1)), Event: StepCommitted, Group: word(3)}, id: word(5)}
			if word(11) == "ROLLBACK_MESSAGE" {
				t.Event = StepRolledBack
			} else if word(11) != "COMMIT_MESSAGE" {
				continue // the transaction is undecided
			}
		case "Recall": // time region group topic id success
			t = clientTrace{
				Step: Step{Time: millis(word(1)), Event: StepRecalled, Group: word(3), Failed: word(6) == "false"},
				id:   word(5),
			}
		default:
			continue // includes SubBefore, which adds nothing to SubAfter
		}
		if t.id == "" {
			continue
		}
		if t.Time.IsZero() { // older consumers omit the time
			t.Time = m.Born
		}
		t.Client = m.BornHost
		all = append(all, t)
	}
	return all
}

// number32 parses a 32-bit number. It returns 0 for invalid input.
func number32(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0
	}
	return n
}

// millis parses a timestamp in ms. It returns the zero time for invalid input.
func millis(text string) time.Time {
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil || ms <= 0 || ms > math.MaxInt64/int64(time.Millisecond) {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
