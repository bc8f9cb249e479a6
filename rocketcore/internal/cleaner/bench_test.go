package cleaner

import (
	"fmt"
	"testing"

	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/rocketcore/internal/compacted"
	"github.com/duolog/duolog/rocketcore/message"
)

// BenchmarkClean compacts a million records of 100 bytes, of which one in twenty is current, with memory for all keys
// or for a few.
func BenchmarkClean(b *testing.B) {
	const (
		records  = 1 << 20
		keys     = records / 20
		perBatch = 128
	)
	var queue []*compacted.Batch
	for at := 0; at < records; at += perBatch {
		batch := make([]message.Record, perBatch)
		for i := range batch {
			batch[i] = message.Record{
				Timestamp: 1, Key: fmt.Appendf(nil, "key-%08d", (at+i)*7919%keys), Value: make([]byte, 80),
			}
		}
		queue = append(queue, batchOf(int64(at), int64(at+1), batch, nil, false, message.CodecNone))
	}
	for _, memory := range []int64{32 << 20, 256 << 10} {
		b.Run(fmt.Sprintf("memory=%dKiB", memory>>10), func(b *testing.B) {
			for b.Loop() {
				r, err := Scan(b.Context(), sourceOf(queue),
					Options{Memory: memory, FS: vfs.NewMemory(), Temporary: "keys"})
				if err == nil {
					err = r.Copy(sourceOf(queue), func(*compacted.Batch) error { return nil })
				}
				if err != nil || r.Kept.Records != keys {
					b.Fatalf("%d records are kept, %v", r.Kept.Records, err)
				}
				b.SetBytes(r.Read.Bytes)
				_ = r.Close()
			}
		})
	}
}
