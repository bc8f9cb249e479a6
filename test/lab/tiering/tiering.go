// Package tiering measures tiered storage against a MinIO server on the same machine: its cost to producers, the rate
// at which a remote backlog is read, and the time to replace a disk.
package tiering

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/duolog/duolog/test/harness/clients"
	"github.com/duolog/duolog/test/harness/node"
	"github.com/duolog/duolog/test/harness/peers"
)

const (
	partitions = 4
	mib        = 1 << 20
)

type lab struct {
	ctx         context.Context
	binary, dir string
	minio       *peers.MinIO
	bytes       int64 // the unit of all sizes
	rate        int64 // of the paced producer, bytes per second
}

// Run runs the measurements that the arguments select.
func Run(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("tiering", flag.ExitOnError)
	binary := f.String("binary", "bin/duolog", "the duolog binary")
	size := f.Int64("size", 1024, "MiB per producer round, of the backlog, and of the smaller history")
	rate := f.Int64("rate", 50, "MiB per second of the paced producer")
	only := f.String("only", "produce,read,replace", "the measurements to run")
	cache := f.String("cache", ".cache", "installation directory of MinIO")
	_ = f.Parse(args) // exits on error
	server, err := clients.MinIO(ctx, *cache, os.Stdout)
	if err != nil {
		return err
	}
	for _, m := range []struct {
		name string
		run  func(*lab) error
	}{{"produce", (*lab).produceCost}, {"read", (*lab).readRate}, {"replace", (*lab).replaceTime}} {
		if !slices.Contains(strings.Split(*only, ","), m.name) {
			continue
		}
		l := &lab{ctx: ctx, binary: *binary, bytes: *size * mib, rate: *rate * mib}
		if l.dir, err = os.MkdirTemp("", "duolog-tiering-"); err != nil {
			return err
		}
		if l.minio, err = peers.StartMinIO(ctx, server, filepath.Join(l.dir, "minio")); err == nil {
			err = m.run(l)
			l.minio.Stop()
		}
		if err := errors.Join(err, os.RemoveAll(l.dir)); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}

func (l *lab) options(endpoint string) node.Options {
	return node.Options{Binary: l.binary, DataDir: filepath.Join(l.dir, "data"), Env: l.minio.Env(), Args: []string{
		"--remote-log-storage-system-enable=true", "--remote-log-storage-url=" + l.minio.Config("lab").URL,
		"--remote-log-storage-s3-endpoint=" + endpoint, "--remote-log-manager-task-interval-ms=500",
		"--remote-log-delete-delay-ms=1000", "--log-segment-bytes=16777216", "--log-retention-check-interval-ms=1000",
	}}
}

func connect(n *node.Node, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(n.Kafka), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedBytes(16*mib), kgo.MaxBufferedRecords(1<<20), kgo.MetadataMinAge(100*time.Millisecond))...)
}

func (l *lab) createTopic(k *kgo.Client, name string, configs ...string) error {
	values := map[string]*string{}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		values[name] = &value
	}
	_, err := kadm.NewClient(k).CreateTopic(l.ctx, partitions, -1, values, name)
	return err
}

// produce writes records of 1 KiB, at most rate bytes per second if that is positive. It returns the achieved rate and
// the sorted latencies of a sample.
func (l *lab) produce(k *kgo.Client, topic string, bytes, rate int64) (float64, []time.Duration, error) {
	const valueBytes, sampleEvery = 1 << 10, 64
	value, began := make([]byte, valueBytes), time.Now()
	_, _ = rand.Read(value) // cannot fail
	var failed atomic.Pointer[error]
	latencies := make([]time.Duration, bytes/valueBytes/sampleEvery)
	for i := range int64(len(latencies)) * sampleEvery {
		if rate > 0 && i%sampleEvery == 0 {
			<-time.After(time.Until(began.Add(time.Duration(float64(i*valueBytes) / float64(rate) * 1e9))))
		}
		sent := time.Now()
		k.Produce(l.ctx, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(&err)
			} else if i%sampleEvery == 0 {
				latencies[i/sampleEvery] = time.Since(sent)
			}
		})
	}
	err := k.Flush(l.ctx)
	if cause := failed.Load(); cause != nil {
		err = *cause
	}
	slices.Sort(latencies)
	return float64(bytes) / time.Since(began).Seconds(), latencies, err
}

// await polls until a condition holds.
func (l *lab) await(description string, is func() bool) error {
	ctx, cancel := context.WithTimeout(l.ctx, 10*time.Minute)
	defer cancel()
	for !is() {
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("waiting until %s: %w", description, ctx.Err())
		}
	}
	return nil
}

// awaitEviction waits until no replica has local records.
func (l *lab) awaitEviction(k *kgo.Client) error {
	return l.await("all records are evicted", func() bool {
		dirs, err := kadm.NewClient(k).DescribeAllLogDirs(l.ctx, nil)
		size := int64(0)
		dirs.Each(func(d kadm.DescribedLogDir) { size += d.Size() })
		return err == nil && size == 0
	})
}

// delayed starts a proxy of the server that delays every request, and returns its endpoint.
func (l *lab) delayed(delay time.Duration) (endpoint string, stop func() error, err error) {
	target, err := url.Parse(l.minio.Endpoint)
	if err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 256}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		<-time.After(delay)
		proxy.ServeHTTP(w, r)
	})}
	go func() { _ = server.Serve(listener) }() // until stop
	return "http://" + listener.Addr().String(), server.Close, nil
}
