package nullbroker

import (
	"context"
	"testing"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/workload"
	"github.com/duolog/duolog/internal/must"
)

// A limit is worth nothing if the client gets less to do: it has to read as many whole records as it wrote, with their checksums.
func TestClientsReadAsMuchAsTheyWrote(t *testing.T) {
	b, err := Listen("127.0.0.1:0", "127.0.0.1:0", "")
	must.OK(t, err)
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- b.Serve(ctx) }()
	defer func() {
		stop()
		must.OK(t, <-served)
	}()
	const records, size, queues, batch = 3000, 1000, 4, 20
	for protocol, address := range map[workload.Protocol]string{workload.Kafka: b.Kafka.Addr().String(), workload.RocketMQ: b.RocketMQ.Addr().String()} {
		o := workload.Options{
			Protocol: protocol, Address: address, Topic: "orders", Queues: queues, Size: size, Records: records, Time: time.Minute, Security: &admin.Security{},
		}
		if protocol == workload.Kafka {
			o.Batch = batch * size
		}
		wrote, err := workload.Produce(ctx, o, nil)
		must.OK(t, err)
		read, err := workload.Consume(ctx, o, nil)
		must.OK(t, err)
		if wrote.Records != records || read.Records < records || read.Records > records+queues*batch || read.Bytes != read.Records*size {
			t.Errorf("%s: %d records written, %d read with %d bytes", protocol, wrote.Records, read.Records, read.Bytes)
		}
	}
}
