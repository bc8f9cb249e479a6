package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/rocketmq-client-go/v2/rlog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/history"
)

// Config configures a workload.
type Config struct {
	File        string   // history file; kept after the run
	Kafka       []string // addresses of brokers
	NameServers []string // RocketMQ name servers; empty disables RocketMQ clients
	RocketMQ    []string // RocketMQ broker addresses, for acknowledged commits

	Name       string        // prefix of all topic and group names, which must be new
	Partitions int32         // per topic; default 3
	Replicas   int16         // per topic; defaults to the cluster's setting
	Pause      time.Duration // between two records of a producer; default none
	MaxBytes   int           // maximum value size; default 1024

	NoTransactions bool // disables Kafka transactions, which older builds may not support
}

// Topics by traffic type. Their names are prefixed with Config.Name.
const (
	idempotent = "idempotent"
	plain      = "plain"
	messages   = "messages"     // by RocketMQ clients
	delayed    = "delayed"      // by RocketMQ clients, with a short delay
	prepared   = "transactions" // by RocketMQ clients, some of them rolled back
	appended   = "appends"      // by Kafka clients in transactions, some of them aborted
)

func (c *Config) transactors() int {
	if c.NoTransactions {
		return 0
	}
	return transactors
}

// started counts the workloads of this process.
var started atomic.Int32

// Workload is a running workload.
type Workload struct {
	cfg    Config
	number int32 // unique within this process
	file   *os.File
	log    *history.Log
	admin  *kadm.Client

	stop      chan struct{} // closed to stop the producers
	end       context.Context
	cancel    context.CancelFunc // stops all other clients
	producers sync.WaitGroup
	others    sync.WaitGroup
	groups    []*group

	mu       sync.Mutex // guards the rest
	problems []error
	waves    []*Wave
	expected map[history.Record]bool // acknowledged without a position; must arrive, possibly late
}

// Start creates the topics and starts the clients.
func Start(ctx context.Context, cfg Config) (*Workload, error) {
	rlog.SetLogLevel("fatal") // the RocketMQ client logs every lost connection
	if cfg.Partitions == 0 {
		cfg.Partitions = 3
	}
	if cfg.Replicas == 0 {
		cfg.Replicas = -1
	}
	if cfg.MaxBytes == 0 {
		cfg.MaxBytes = 1 << 10
	}
	w := &Workload{cfg: cfg, number: started.Add(1), stop: make(chan struct{}), expected: map[history.Record]bool{}}
	client, err := kgo.NewClient(w.franzOptions("admin")...)
	if err != nil {
		return nil, err
	}
	w.admin = kadm.NewClient(client)
	if w.file, err = os.Create(cfg.File); err != nil {
		w.admin.Close()
		return nil, err
	}
	w.log = history.NewLog(w.file)
	w.end, w.cancel = context.WithCancel(context.Background())
	if err := w.start(ctx); err != nil {
		close(w.stop)
		return nil, errors.Join(err, w.halt())
	}
	return w, nil
}

// halt stops all clients and closes the history. The producers must have been signaled to stop.
func (w *Workload) halt() error {
	w.producers.Wait()
	w.cancel()
	w.others.Wait()
	w.admin.Close()
	return errors.Join(w.log.Flush(), w.file.Close())
}

// Note writes free text, such as an injected fault, to the history.
func (w *Workload) Note(words string) {
	w.log.Add(history.Event{Client: "-", Op: history.Note, Words: words})
}

func (w *Workload) start(ctx context.Context) error {
	created, err := w.admin.CreateTopics(ctx, w.cfg.Partitions, w.cfg.Replicas, nil,
		append(w.topics(), w.name(appended))...)
	if err == nil {
		err = created.Error()
	}
	if err != nil {
		return fmt.Errorf("creating topics: %w", err)
	}
	starts := []func() error{
		func() error { return w.produceFranz("franz-idempotent", idempotent, true) },
		func() error { return w.produceSarama("sarama-idempotent", idempotent, true) },
		func() error { return w.produceFranz("franz-plain", plain, false) },
		func() error { return w.produceSarama("sarama-plain", plain, false) },
		func() error { return w.consumeFranz("franz-group", idempotent, "franz-member-1", "franz-member-2") },
		func() error { return w.consumeSarama("sarama-group", plain, "sarama-member") },
	}
	for i := range w.cfg.transactors() {
		starts = append(starts, func() error {
			return w.transact(fmt.Sprint("transactor-", i+1), appended, created[w.name(appended)].ID)
		})
	}
	if len(w.cfg.NameServers) > 0 {
		starts = append(starts,
			func() error { return w.sendRocket("rocket-sender", messages) },
			func() error { return w.sendDelayed("rocket-delayer", delayed) },
			func() error { return w.sendTransactional("rocket-transactor", prepared) },
			func() error { return w.consumeRocket("rocket-group", messages, "rocket-member") },
		)
	}
	for _, start := range starts {
		if err := start(); err != nil {
			return err
		}
	}
	if len(w.cfg.RocketMQ) > 0 {
		w.others.Go(w.commitRocket)
	}
	w.others.Go(w.pollEndOffsets)
	w.others.Go(w.commitOffsets)
	return nil
}

func (w *Workload) name(topic string) string { return w.cfg.Name + topic }

// topics returns the topics that are read without transaction isolation.
func (w *Workload) topics() []string {
	all := []string{w.name(idempotent), w.name(plain)}
	if len(w.cfg.NameServers) > 0 {
		all = append(all, w.name(messages), w.name(delayed), w.name(prepared))
	}
	return all
}

// problem records an unexpected client error.
func (w *Workload) problem(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	const most = 20
	if len(w.problems) < most {
		w.problems = append(w.problems, fmt.Errorf(format, args...))
	}
}

// stopped reports whether producers should stop.
func (w *Workload) stopped() bool {
	select {
	case <-w.stop:
		return true
	default:
		return false
	}
}

// pause waits between two records of a producer.
func (w *Workload) pause(d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-time.After(d):
	case <-w.stop:
	}
}

// Finish stops the workload and checks its history: producers stop and await their last responses, groups catch up, and
// the audit reads all records. The error reports unexpected client errors and steps that did not complete before ctx
// was done. A nil report means that the history is unreadable.
func (w *Workload) Finish(ctx context.Context) (*history.Report, error) {
	w.Note("stopping producers")
	close(w.stop)
	w.producers.Wait()
	w.Note("draining groups")
	err := w.drain(ctx)
	w.Note("starting audit")
	if audited := w.audit(ctx); audited != nil { // transactional producers must stay up for transaction checks
		err = errors.Join(err, fmt.Errorf("audit: %w", audited))
	}
	if written := w.halt(); written != nil {
		return nil, written
	}
	report, unread := history.CheckFiles(history.Options{}, w.cfg.File)
	w.mu.Lock()
	defer w.mu.Unlock()
	return report, errors.Join(append(slices.Clone(w.problems), err, unread)...)
}

// expect notes that a record must appear, at an unknown position.
func (w *Workload) expect(r history.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expected[r] = true
}

// markFound notes that a record was found, and returns the number still expected.
func (w *Workload) markFound(r history.Record) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.expected, r)
	return len(w.expected)
}

// A Wave tracks write recovery. It completes when every queue has accepted a record sent after the wave started, in a
// transaction for the transactional queues.
type Wave struct {
	since time.Time
	done  chan struct{}          // closed on completion
	took  time.Duration          // until the last non-transactional queue accepted a record
	left  map[history.Queue]bool // guarded by the workload's mu
	txns  map[history.Queue]bool // like left, for transactional queues
}

// Watch starts a wave over the queues that Kafka clients write.
func (w *Workload) Watch() *Wave {
	wave := &Wave{
		since: time.Now(), done: make(chan struct{}), left: map[history.Queue]bool{}, txns: map[history.Queue]bool{},
	}
	for p := range w.cfg.Partitions {
		wave.left[partition(w.name(idempotent), p)] = true
		wave.left[partition(w.name(plain), p)] = true
		if w.cfg.transactors() > 0 {
			wave.txns[partition(w.name(appended), p)] = true
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waves = append(w.waves, wave)
	return wave
}

// Await waits for the wave to complete and returns the time until the last non-transactional queue accepted a record.
// Transactions are awaited but not timed, because their recovery depends on the clients.
func (w *Workload) Await(ctx context.Context, wave *Wave) (time.Duration, error) {
	select {
	case <-wave.done:
		return wave.took, nil
	case <-ctx.Done():
		return 0, fmt.Errorf("nothing was written to %s within %v",
			strings.Join(w.missing(wave), ", "), time.Since(wave.since).Round(time.Millisecond))
	}
}

// noteWrite notes that a queue accepted a record.
func (w *Workload) noteWrite(q history.Queue, sent time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wave := range w.waves {
		if !sent.Before(wave.since) {
			delete(wave.left, q)
			delete(wave.txns, q)
		}
		if len(wave.left) == 0 && wave.took == 0 {
			wave.took = time.Since(wave.since)
		}
		if wave.over() {
			close(wave.done)
		}
	}
	w.waves = slices.DeleteFunc(w.waves, (*Wave).over)
}

func (wave *Wave) over() bool { return len(wave.left) == 0 && len(wave.txns) == 0 }

// missing returns the queues that a wave still waits for.
func (w *Workload) missing(wave *Wave) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []string
	for _, left := range []map[history.Queue]bool{wave.left, wave.txns} {
		for q := range left {
			all = append(all, q.String())
		}
	}
	slices.Sort(all)
	return all
}
