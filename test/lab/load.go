package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/history"
	"github.com/duolog/duolog/test/harness/load"
)

var errViolation = errors.New("the history violates the broker's guarantees")

// runLoad runs a workload against any Kafka-compatible cluster, records the client history and checks it. It creates
// topics and groups with the prefix -name and does not delete them. Faults can be injected externally during the run.
//
//	go run ./test/lab load -kafka 127.0.0.1:9092 -time 1m -log history.log
func runLoad(ctx context.Context, args []string) error {
	var c load.Config
	f := flag.NewFlagSet("load", flag.ExitOnError)
	list := func(name, usage string, to *[]string) {
		f.Func(name, usage, func(text string) error { *to = strings.Split(text, ","); return nil })
	}
	list("kafka", "addresses of `brokers`, comma separated", &c.Kafka)
	list("nameserver", "addresses of RocketMQ `name servers`; without them there are no RocketMQ clients",
		&c.NameServers)
	list("rocketmq", "addresses of RocketMQ `brokers`, to commit progress to", &c.RocketMQ)
	f.StringVar(&c.Name, "name", fmt.Sprintf("load-%d-", time.Now().Unix()), "prefix of topic and group names")
	f.StringVar(&c.File, "log", "history.log", "where the history is written")
	duration := f.Duration("time", time.Minute, "how long producers run")
	patience := f.Duration("patience", time.Minute, "timeout for delivering the remaining records")
	f.DurationVar(&c.Pause, "pause", time.Millisecond, "delay between two records of a producer")
	_ = f.Parse(args) // exits on error
	if len(c.Kafka) == 0 {
		return errors.New("no broker specified (-kafka)")
	}
	l, err := load.Start(ctx, c)
	if err != nil {
		return err
	}
	select {
	case <-time.After(*duration):
	case <-ctx.Done(): // check the partial history
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), *patience)
	defer cancel()
	report, err := l.Finish(ctx)
	if report == nil {
		return err
	}
	return errors.Join(err, printReport(report))
}

// runJudge merges the given logs into one history and checks it against the broker's guarantees. Without arguments it
// reads standard input. Package history defines the log format.
//
//	go run ./test/lab judge LOG…
func runJudge(_ context.Context, args []string) error {
	var o history.Options
	f := flag.NewFlagSet("judge", flag.ExitOnError)
	f.IntVar(&o.Facts, "facts", 1<<20, "how many facts about records are kept in memory, 40 bytes each")
	f.StringVar(&o.Dir, "dir", "", "directory for facts that spill to disk; default: the system's temporary directory")
	_ = f.Parse(args) // exits on error
	names := f.Args()
	if len(names) == 0 {
		names = []string{"/dev/stdin"}
	}
	report, err := history.CheckFiles(o, names...)
	if err != nil {
		return err
	}
	return printReport(report)
}

// printReport prints a report and returns an error if it contains violations.
func printReport(report *history.Report) error {
	if err := report.Print(os.Stdout); err != nil {
		return err
	}
	if !report.OK() {
		return errViolation
	}
	return nil
}
