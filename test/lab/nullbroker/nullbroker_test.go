package nullbroker

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/internal/testing/must"
)

// startBroker runs a broker until the test ends and returns a workload for each protocol.
func startBroker(t *testing.T, log *Log) []workload.Options {
	b, err := Listen("127.0.0.1:0", "127.0.0.1:0", "", log)
	must.OK(t, err)
	served := make(chan error, 1)
	go func() { served <- b.Serve(t.Context()) }()
	t.Cleanup(func() { must.OK(t, <-served) })
	kafka := workload.Options{
		Protocol: workload.Kafka, Address: b.Kafka.Addr().String(), Topic: "orders", Queues: queues, Size: size,
		Records: records, Time: time.Minute,
		Security: &admin.Security{},
	}
	rocketMQ := kafka
	kafka.Batch, rocketMQ.Protocol, rocketMQ.Address = batch*size, workload.RocketMQ, b.RocketMQ.Addr().String()
	return []workload.Options{kafka, rocketMQ}
}

const records, size, batch = 3000, 1000, 20

// The measured limit is valid only if the client does its full work: it must read as many complete, checksummed records
// as it wrote.
func TestClientsReadAsMuchAsTheyWrote(t *testing.T) {
	for _, o := range startBroker(t, nil) {
		wrote, err := workload.Produce(t.Context(), o, nil)
		must.OK(t, err)
		read, err := workload.Consume(t.Context(), o, nil)
		must.OK(t, err)
		if wrote.Records != records || read.Records < records || read.Records > records+queues*batch ||
			read.Bytes != read.Records*size {
			t.Errorf("%s: %d records written, %d read with %d bytes", o.Protocol, wrote.Records, read.Records,
				read.Bytes)
		}
	}
}

// The bare broker returns exactly the records that it received, also across ring wraparound; the end-to-end load
// identifies them by their timestamps. It never returns overwritten data.
func TestBareBrokerStoresRecords(t *testing.T) {
	const ring = 4 << 20 // holds one load but not two
	log, err := NewLog(filepath.Join(t.TempDir(), "log"), ring, true)
	must.OK(t, err)
	for _, o := range startBroker(t, log) {
		o.Rate = 1e6
		passed, err := workload.EndToEnd(t.Context(), o, nil)
		must.OK(t, err)
		read, err := workload.Consume(t.Context(), o, nil)
		must.OK(t, err)
		if passed.Records != records || read.Records != records || read.Bytes != records*size {
			t.Errorf("%s: %d records passed on, %d read again with %d bytes", o.Protocol, passed.Records, read.Records,
				read.Bytes)
		}
	}
	if _, err := log.read(&queue{{at: 0, size: size, end: 1}}, 0, 1, size); !errors.Is(err, errOverwritten) {
		t.Errorf("the first record is read after %d bytes: %v", log.end, err)
	}
}
