package nullbroker

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/internal/must"
)

// serving returns a load of each protocol against a broker that runs until the test ends.
func serving(t *testing.T, log *Log) []workload.Options {
	b, err := Listen("127.0.0.1:0", "127.0.0.1:0", "", log)
	must.OK(t, err)
	served := make(chan error, 1)
	go func() { served <- b.Serve(t.Context()) }()
	t.Cleanup(func() { must.OK(t, <-served) })
	kafka := workload.Options{
		Protocol: workload.Kafka, Address: b.Kafka.Addr().String(), Topic: "orders", Queues: queues, Size: size, Records: records, Time: time.Minute,
		Security: &admin.Security{},
	}
	rocketMQ := kafka
	kafka.Batch, rocketMQ.Protocol, rocketMQ.Address = batch*size, workload.RocketMQ, b.RocketMQ.Addr().String()
	return []workload.Options{kafka, rocketMQ}
}

const records, size, batch = 3000, 1000, 20

// A limit is worth nothing if the client gets less to do: it has to read as many whole records as it wrote, with their checksums.
func TestClientsReadAsMuchAsTheyWrote(t *testing.T) {
	for _, o := range serving(t, nil) {
		wrote, err := workload.Produce(t.Context(), o, nil)
		must.OK(t, err)
		read, err := workload.Consume(t.Context(), o, nil)
		must.OK(t, err)
		if wrote.Records != records || read.Records < records || read.Records > records+queues*batch || read.Bytes != read.Records*size {
			t.Errorf("%s: %d records written, %d read with %d bytes", o.Protocol, wrote.Records, read.Records, read.Bytes)
		}
	}
}

// The bare broker passes on the very records that it got, which a load from end to end knows by their stamps, also where its ring begins again.
// What it has overwritten it does not give out.
func TestTheBareBrokerKeepsRecords(t *testing.T) {
	const ring = 4 << 20 // holds one load, and not two
	log, err := NewLog(filepath.Join(t.TempDir(), "log"), ring, true)
	must.OK(t, err)
	for _, o := range serving(t, log) {
		o.Rate = 1e6
		passed, err := workload.EndToEnd(t.Context(), o, nil)
		must.OK(t, err)
		read, err := workload.Consume(t.Context(), o, nil)
		must.OK(t, err)
		if passed.Records != records || read.Records != records || read.Bytes != records*size {
			t.Errorf("%s: %d records passed on, %d read again with %d bytes", o.Protocol, passed.Records, read.Records, read.Bytes)
		}
	}
	if _, err := log.read(&queue{{at: 0, size: size, end: 1}}, 0, 1, size); !errors.Is(err, errOverwritten) {
		t.Errorf("the first record is read after %d bytes: %v", log.end, err)
	}
}
