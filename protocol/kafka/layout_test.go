package kafka

import (
	"encoding/binary"
	"reflect"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// populate gives every string, byte string and nullable struct below v a value.
func populate(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("name")
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		populate(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				populate(v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte("bytes"))
		}
		for i := range v.Len() {
			populate(v.Index(i))
		}
	}
}

// TestLayoutsMatchCodec checks that every layout consumes exactly the bytes that kmsg encodes.
func TestLayoutsMatchCodec(t *testing.T) {
	everyRequest(func(request kmsg.Request, version int16) {
		for _, step := range []func(){
			func() {},
			func() { grow(reflect.ValueOf(request), 3, 2) },
			func() { populate(reflect.ValueOf(request)) },
		} {
			step()
			r := reader{rest: request.AppendTo(nil), compact: request.IsFlexible()}
			layoutOf(request.Key(), version).skip(&r, 0)
			if r.failed || len(r.rest) > 0 {
				t.Errorf("%s v%d: failed %v, %d bytes left", kmsg.NameForKey(request.Key()), version, r.failed,
					len(r.rest))
			}
		}
	})
}

// TestCostCoversDecoding checks the estimate with arrays of empty elements and with unknown tags, which allocate the
// most per byte. Decoding may take half of it; the rest is for the response.
func TestCostCoversDecoding(t *testing.T) {
	check := func(request kmsg.Request, body []byte) {
		h := Header{Key: request.Key(), Version: request.GetVersion()}
		entries, err := countEntries(h, body, request.IsFlexible())
		if err != nil || entries < 300 {
			return // TestLayoutsMatchCodec reports errors
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err = decodeBody(h, body)
		runtime.ReadMemStats(&after)
		if took := int(after.TotalAlloc - before.TotalAlloc); err != nil || took > entries*EntryBytes/2 {
			t.Errorf("%s v%d: %d bytes for %d entries, error %v", kmsg.NameForKey(h.Key), h.Version, took, entries, err)
		}
	}
	everyRequest(func(request kmsg.Request, version int16) {
		if version != 0 && version != request.MaxVersion() {
			return
		}
		for _, shape := range [][2]int{{300, 0}, {300, 1}, {1, 300}} {
			grow(reflect.ValueOf(request), shape[0], shape[1])
			check(request, request.AppendTo(nil))
		}
	})
	heartbeat := &kmsg.HeartbeatRequest{Version: 4}
	body := heartbeat.AppendTo(nil)
	body = binary.AppendUvarint(body[:len(body)-1], 50_000)
	for tag := range uint64(50_000) {
		body = append(binary.AppendUvarint(body, tag), 0)
	}
	check(heartbeat, body)
}

func TestProduceWithRecordsIsNotCharged(t *testing.T) {
	for _, version := range []int16{3, 9, 13} {
		for records, charged := range map[int]bool{0: true, 61: false} {
			request := &kmsg.ProduceRequest{Version: version, Topics: make([]kmsg.ProduceRequestTopic, 20_000)}
			for i := range request.Topics {
				request.Topics[i].Partitions = []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, records)}}
			}
			body := request.AppendTo(nil)
			entries, err := countEntries(Header{Key: keyProduce, Version: version}, body, request.IsFlexible())
			if cost := costOf(keyProduce, len(body), entries); err != nil || entries != 40_000 || cost > 0 != charged {
				t.Errorf("v%d with batches of %d bytes: %d entries cost %d, error %v", version, records, entries,
					cost, err)
			}
		}
	}
}
