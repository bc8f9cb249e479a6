package rocketcompat

import (
	"fmt"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/protocol/remoting"
)

// BenchmarkSend measures 64 clients that each send 1 KB synchronously over sockets. On disk, every send is fsynced
// before its response.
func BenchmarkSend(b *testing.B) {
	for _, where := range []string{"memory", "disk"} {
		for name, encoding := range encodings {
			b.Run(where+"/"+name, func(b *testing.B) {
				var fs vfs.FS = vfs.NewMemory()
				if where == "disk" {
					b.Chdir(b.TempDir())
					fs = vfs.Disk{}
				}
				n := openNode(b, fs, nil)
				n.topic("T", 8)
				const senders = 64
				clients := make([]*testClient, senders)
				for i := range clients {
					clients[i] = dial(b, n.broker(), encoding)
				}
				body := string(make([]byte, 1000))
				b.SetBytes(1000)
				b.ResetTimer()
				var wg sync.WaitGroup
				for i, c := range clients {
					share := b.N / senders
					if i < b.N%senders {
						share++
					}
					wg.Go(func() {
						for range share {
							wantCode(b,
								c.call(sendV2("T", int32(i%8), body,
									"KEYS\x01k\x02TAGS\x01a\x02UNIQ_KEY\x01C00002024B97000000007d2f9f680001\x02")),
								remoting.Success)
						}
					})
				}
				wg.Wait()
			})
		}
	}
}

// BenchmarkSendByOneConnection measures 64 senders that share a connection, as the threads of one producer do. Every
// send is fsynced before its response.
func BenchmarkSendByOneConnection(b *testing.B) {
	b.Chdir(b.TempDir())
	n := openNode(b, vfs.Disk{}, nil)
	n.topic("T", 8)
	c := dial(b, n.broker(), remoting.EncodingJSON)
	body := string(make([]byte, 1000))
	started := 0
	send := func() {
		c.start(sendV2("T", int32(started%8), body,
			"KEYS\x01k\x02TAGS\x01a\x02UNIQ_KEY\x01C00002024B97000000007d2f9f680001\x02"))
		started++
	}
	b.SetBytes(1000)
	b.ResetTimer()
	for range min(64, b.N) {
		send()
	}
	for range b.N {
		wantCode(b, c.next(), remoting.Success)
		if started < b.N {
			send()
		}
	}
}

// BenchmarkPull measures one consumer that reads a queue of 1 KB messages, 32 at a time. The messages were sent
// individually, or in batches as Kafka producers write them.
func BenchmarkPull(b *testing.B) {
	for _, batch := range []int{1, 64, 2048} {
		b.Run(fmt.Sprint("batches of ", batch), func(b *testing.B) { benchmarkPull(b, batch) })
	}
}

func benchmarkPull(b *testing.B, batch int) {
	n := openNode(b, vfs.NewMemory(), nil)
	n.topic("T", 1)
	c := dial(b, n.broker(), remoting.EncodingJSON)
	const stored = 8192
	for range stored / batch {
		r := sendV2("T", 0, "", "")
		r.Fields = append(r.Fields, remoting.Field{Name: "m", Value: "true"})
		r.Code = int32(remoting.SendBatchMessage)
		for range batch {
			r.Body = remoting.AppendBatchItem(r.Body,
				remoting.BatchItem{Body: make([]byte, 1000), Properties: "TAGS\x01a\x02"})
		}
		wantCode(b, c.call(r), remoting.Success)
	}
	b.SetBytes(1000)
	b.ResetTimer()
	next := int64(0)
	for done := 0; done < b.N; {
		response := c.call(pullRequest("T", 0, next))
		got := len(messages(b, response))
		if got == 0 {
			b.Fatal(fmt.Sprint(response))
		}
		done += got
		next = number(b, response, "nextBeginOffset")
		if next == stored {
			next = 0
		}
	}
}
