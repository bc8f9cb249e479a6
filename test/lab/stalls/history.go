package stalls

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
)

// messageID identifies a message. A producer numbers its messages across its keys.
type messageID struct {
	producer    string
	key, number int
}

// send is a message with the start of its first attempt and, unless it is pending, the time of its acknowledgement.
type send struct {
	messageID
	began, acknowledged time.Time
}

// receipt is a consumer's first receipt of a message.
type receipt struct {
	at       time.Time
	position int // among the consumer's receipts
	repeats  int
}

type failure struct {
	at   time.Time
	text string
}

// history collects the events that the Java programs report.
type history struct {
	clients []client

	mu       sync.Mutex // guards the fields below
	sends    map[string][]send
	receipts map[string]map[messageID]receipt
	failures map[string][]failure
	aborted  error
}

func newHistory(clients []client) *history {
	return &history{
		clients: clients, sends: map[string][]send{}, receipts: map[string]map[messageID]receipt{},
		failures: map[string][]failure{},
	}
}

// abort records that the history cannot be completed.
func (h *history) abort(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.aborted == nil {
		h.aborted = err
	}
}

func (h *history) err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.aborted
}

// add records a line of a program's output. Lines that are not events are the client libraries' own output.
func (h *history) add(line string) {
	fields := strings.Split(line, "\t")
	if len(fields) < 4 {
		return
	}
	millis, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return
	}
	if err := h.addEvent(fields[0], time.UnixMilli(millis), fields[2:]); err != nil {
		h.abort(fmt.Errorf("event %q: %w", line, err))
	}
}

func (h *history) addEvent(event string, at time.Time, fields []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if event == "failed" {
		h.failures[fields[0]] = append(h.failures[fields[0]], failure{at, fields[1]})
		return nil
	}
	var id messageID
	if _, err := fmt.Sscan(strings.Join(fields, " "), &id.producer, &id.key, &id.number); err != nil {
		return err
	}
	sends := h.sends[id.producer]
	switch {
	case event == "sending" && id.number == len(sends):
		h.sends[id.producer] = append(sends, send{messageID: id, began: at})
	case event == "sent" && id.number == len(sends)-1:
		sends[id.number].acknowledged = at
	case event == "received" && len(fields) == 4:
		h.addReceipt(fields[3], id, at)
	default:
		return errors.New("unexpected event")
	}
	return nil
}

func (h *history) addReceipt(consumer string, id messageID, at time.Time) {
	if h.receipts[consumer] == nil {
		h.receipts[consumer] = map[messageID]receipt{}
	}
	receipts := h.receipts[consumer]
	first, repeated := receipts[id]
	if repeated {
		first.repeats++
	} else {
		first = receipt{at: at, position: len(receipts)}
	}
	receipts[id] = first
}

// window is a period of the history. A message belongs to it if its first send began in it.
type window struct{ from, to time.Time }

func (w window) contains(t time.Time) bool { return !t.Before(w.from) && t.Before(w.to) }

// result describes how a client fared with the messages of a window.
type result struct {
	client
	messages, missing, reordered, repeated int
	failures                               []string
	longest                                time.Duration // the longest wait of a message
	longestFrom                            time.Time
}

func (r *result) addWait(began, ended time.Time) {
	r.messages++
	switch {
	case ended.IsZero():
		r.missing++
	case ended.Sub(began) > r.longest:
		r.longest, r.longestFrom = ended.Sub(began), began
	}
}

// results returns the result of each client.
func (h *history) results(w window) []result {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []result
	for _, c := range h.clients {
		r := result{client: c}
		for _, f := range h.failures[c.id] {
			if w.contains(f.at) {
				r.failures = append(r.failures, f.text)
			}
		}
		if c.produces {
			h.judgeProducer(&r, w)
		} else {
			h.judgeConsumer(&r, w)
		}
		all = append(all, r)
	}
	return all
}

func (h *history) judgeProducer(r *result, w window) {
	for _, s := range h.sends[r.id] {
		if w.contains(s.began) {
			r.addWait(s.began, s.acknowledged)
		}
	}
}

func (h *history) judgeConsumer(r *result, w window) {
	for _, producer := range h.clients {
		if !producer.produces || producer.topic != r.topic {
			continue
		}
		latest := map[int]int{} // the highest position of each key's messages so far
		for _, s := range h.sends[producer.id] {
			if !w.contains(s.began) {
				continue
			}
			first, received := h.receipts[r.id][s.messageID]
			r.addWait(s.began, first.at)
			r.repeated += first.repeats
			if received && r.ordered && producer.ordered && first.position < latest[s.key] {
				r.reordered++
			}
			latest[s.key] = max(latest[s.key], first.position)
		}
	}
}

// incomplete returns an error that names the clients that have not handled every message, or none at all.
func incomplete(results []result) error {
	var errs []error
	for _, r := range results {
		if r.missing > 0 || r.messages == 0 {
			errs = append(errs, fmt.Errorf("%s: %d of %d messages are missing", r.id, r.missing, r.messages))
		}
	}
	return errors.Join(errs...)
}

// verdict returns an error for every message that was lost, reordered or late, and for every failed send.
func verdict(results []result, limit time.Duration) error {
	errs := []error{incomplete(results)}
	for _, r := range results {
		if r.reordered > 0 {
			errs = append(errs, fmt.Errorf("%s: %d messages were overtaken", r.id, r.reordered))
		}
		if r.longest > limit && !r.paused {
			errs = append(errs, fmt.Errorf("%s: the message sent at %s waited %v", r.id,
				r.longestFrom.Format(clockFormat), r.longest))
		}
		if len(r.failures) > 0 && !r.paused {
			errs = append(errs, fmt.Errorf("%s: %d exceptions, the first: %s", r.id, len(r.failures), r.failures[0]))
		}
	}
	return errors.Join(errs...)
}

const clockFormat = "15:04:05.000"

func printResults(out io.Writer, results []result) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CLIENT\tMESSAGES\tMISSING\tREORDERED\tREPEATED\tEXCEPTIONS\tLONGEST WAIT\tFROM")
	for _, r := range results {
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%.1f s\t%s\n", r.id, r.messages, r.missing, r.reordered, r.repeated,
			len(r.failures), r.longest.Seconds(), r.longestFrom.Format(clockFormat))
	}
	return table.Flush()
}
