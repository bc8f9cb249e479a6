package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/test/harness/node"
)

const (
	versionsPerSubject = 10
	scaleWriters       = 16
	scaleLookups       = 2000
)

// runSchemaScale fills the schema registry of one node in steps. After each step it restarts the node, and measures the
// start, the memory and the median time of each kind of lookup.
func runSchemaScale(ctx context.Context, args []string) (err error) {
	f := flag.NewFlagSet("schemas", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "the node's binary")
	total := f.Int("versions", 100_000, "the number of versions after the last step")
	_ = f.Parse(args) // exits on error
	dir, err := os.MkdirTemp("", "duolog-schemas-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	n, err := node.Start(ctx, node.Options{Binary: *binary, DataDir: dir})
	if err != nil {
		return err
	}
	defer func() { n.Kill() }()
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: scaleWriters}}
	client, err := sr.NewClient(sr.URLs("http://"+n.GRPC), sr.HTTPClient(web))
	if err != nil {
		return err
	}
	fmt.Println("versions  registrations/s  start ms  start CPU ms  RSS MiB  by id µs  latest µs  by schema µs")
	subjects := 0
	for _, percent := range []int{1, 25, 50, 100} {
		from, began := subjects, time.Now()
		subjects = max(*total*percent/100/versionsPerSubject, from+1)
		if err := registerSubjects(ctx, client, from, subjects); err != nil {
			return err
		}
		rate := float64((subjects-from)*versionsPerSubject) / time.Since(began).Seconds()
		web.CloseIdleConnections()
		if err := n.Stop(); err != nil {
			return err
		}
		restarted, err := node.Start(ctx, n.Again())
		if err != nil {
			return err
		}
		n = restarted
		cpu, err := n.CPU()
		if err != nil {
			return err
		}
		medians, err := measureLookups(ctx, client, subjects)
		if err != nil {
			return err
		}
		rss, _, err := n.RSS()
		if err != nil {
			return err
		}
		fmt.Printf("%8d  %15.0f  %8d  %12d  %7d  %8d  %9d  %12d\n", subjects*versionsPerSubject, rate,
			n.Ready.Milliseconds(), cpu.Milliseconds(), rss>>20, medians[0], medians[1], medians[2])
	}
	return n.Stop()
}

// scaleSchema returns a version of a subject: an Avro record of about 600 bytes, with one more field than the last.
func scaleSchema(subject, version int) (string, sr.Schema) {
	var fields []string
	for i := range 5 + version {
		fields = append(fields, fmt.Sprintf(`{"name":"field_%d","type":["null","string"],"default":null}`, i))
	}
	return fmt.Sprintf("topic-%d-value", subject), sr.Schema{
		Schema: fmt.Sprintf(`{"type":"record","name":"Event%d","fields":[%s]}`, subject, strings.Join(fields, ",")),
	}
}

func registerSubjects(ctx context.Context, client *sr.Client, from, to int) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(scaleWriters)
	for i := from; i < to && ctx.Err() == nil; i++ {
		group.Go(func() error {
			for version := range versionsPerSubject {
				subject, schema := scaleSchema(i, version)
				if _, err := client.RegisterSchema(ctx, subject, schema, -1, -1); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// measureLookups returns the medians in microseconds.
func measureLookups(ctx context.Context, client *sr.Client, subjects int) (medians []int64, err error) {
	for _, lookUp := range []func(string, sr.Schema) (any, error){
		func(string, sr.Schema) (any, error) {
			return client.SchemaByID(ctx, 1+rand.IntN(subjects*versionsPerSubject))
		},
		func(subject string, _ sr.Schema) (any, error) { return client.SchemaByVersion(ctx, subject, -1) },
		func(subject string, s sr.Schema) (any, error) { return client.LookupSchema(ctx, subject, s) },
	} {
		took := make([]int64, scaleLookups)
		for i := range took {
			subject, schema := scaleSchema(rand.IntN(subjects), rand.IntN(versionsPerSubject))
			began := time.Now()
			if _, err := lookUp(subject, schema); err != nil {
				return nil, err
			}
			took[i] = time.Since(began).Microseconds()
		}
		slices.Sort(took)
		medians = append(medians, took[len(took)/2])
	}
	return medians, nil
}
