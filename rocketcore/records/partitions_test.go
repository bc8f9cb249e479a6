package records

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/rocketcore/message"
)

const (
	movingText  = "ab000000000000000000000000000000:1"
	stayingText = "ab000000000000000000000000000000:12"
)

var (
	moving  = message.Queue{Topic: message.TopicID{0xab}, Number: 1}
	staying = message.Queue{Topic: message.TopicID{0xab}, Number: 12}
)

func scanOf(stored map[string]string) Scan {
	return func(prefix string, yield func(string, []byte) error) error {
		for _, key := range slices.Sorted(maps.Keys(stored)) {
			if !strings.HasPrefix(key, prefix) {
				continue
			}
			if err := yield(key, []byte(stored[key])); err != nil {
				return err
			}
		}
		return nil
	}
}

func TestAttached(t *testing.T) {
	retained := func(q message.Queue) string { return string(Retained{Queue: q, Batch: []byte("batch")}.Encode()) }
	once := func(note string) string { return string(Once{Note: []byte(note)}.Encode()) }
	at := func(queue, offset string) string { return `{"q":"` + queue + `","at":` + offset + `}` }
	const start = "mqtt.start/" + movingText + "/"
	for _, c := range []struct {
		name    string
		stored  map[string]string
		records []string // key=value
		leaving []string
	}{
		{
			name:    "retained messages of the partition leave",
			stored:  map[string]string{"mqtt.retained/a": retained(moving), "mqtt.retained/b": retained(staying)},
			records: []string{"mqtt.retained/a=" + retained(moving)},
			leaving: []string{"mqtt.retained/a"},
		},
		{
			name: "QoS 2 messages leave by their note",
			stored: map[string]string{
				"mqtt.once/1/1/c": once(movingText), "mqtt.once/1/2/c": once(stayingText), "mqtt.once/1/3/c": once(""),
			},
			records: []string{"mqtt.once/1/1/c=" + once(movingText)},
			leaving: []string{"mqtt.once/1/1/c"},
		},
		{
			name: "shared subscription is copied with its members",
			stored: map[string]string{
				"mqtt.share/g":          "[" + at(stayingText, "3") + "," + at(movingText, "7") + "]",
				"mqtt.share/h":          "[" + at(stayingText, "3") + "]",
				"mqtt.member/1/0001/cg": "1", "mqtt.member/1/0001/ch": "1", "mqtt.member/1/0009/cg": "1",
			},
			records: []string{start + "g=" + at(movingText, "7"), "mqtt.member/1/0001/cg=1"},
		},
		{
			name: "unmerged start leaves, and replaces that of the subscription",
			stored: map[string]string{
				"mqtt.share/g": "[" + at(movingText, "7") + "]", start + "g": "new", start + "h": "other",
				"mqtt.start/" + stayingText + "/g": "stays", "mqtt.member/1/0001/ch": "1",
			},
			records: []string{
				start + "g=" + at(movingText, "7"), start + "g=new", start + "h=other", "mqtt.member/1/0001/ch=1",
			},
			leaving: []string{start + "g", start + "h"},
		},
		{
			name: "malformed records stay",
			stored: map[string]string{
				"mqtt.retained/short": retained(moving)[:30], "mqtt.retained/version": "\x02" + retained(moving)[1:],
				"mqtt.once/1/1/c": movingText, "mqtt.share/g": "{", "mqtt.member/x": "1",
			},
		},
		{
			name: "other scopes and undeclared prefixes stay",
			stored: map[string]string{
				"mqtt.session/a": retained(moving), "rocketmq.failed/g/1": once(movingText),
				"mqtt.new/a": retained(moving), "move/ab/1/mqtt.retained/a": retained(moving),
			},
		},
	} {
		m, err := Attached(scanOf(c.stored), moving)
		must.OK(t, err)
		var got []string
		for _, r := range m.Records {
			got = append(got, r.Key+"="+string(r.Value))
		}
		if !slices.Equal(got, c.records) || !slices.Equal(m.Leaving, c.leaving) {
			t.Errorf("%s: records %q, leaving %q", c.name, got, m.Leaving)
		}
	}
}

func TestAttachedReturnsScanError(t *testing.T) {
	failure := errors.New("scan failed")
	_, err := Attached(func(string, func(string, []byte) error) error { return failure }, moving)
	if !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
}

func TestParseOwner(t *testing.T) {
	for key, want := range map[string]*Owner{
		"mqtt.once/00000000000000ff/0007/a/b":              {Session: 255, Client: "a/b"},
		"mqtt.member/0000000000000010/0003/a/b$share/g/t#": {Session: 16, Client: "a/b", Group: "$share/g/t#"},
		"mqtt.member/0000000000000010/0004/abc":            nil,
		"mqtt.member/0000000000000010/x/abc":               nil,
		"mqtt.once/x/0007/a":                               nil,
		"mqtt.once/1/a":                                    nil,
	} {
		got, err := ParseOwner(key)
		if (err != nil) != (want == nil) || want != nil && got != *want {
			t.Errorf("ParseOwner(%q) = %+v, %v", key, got, err)
		}
	}
}

func TestStoredForms(t *testing.T) {
	zeros := func(n int) string { return strings.Repeat("\x00", n) }
	once := Once{BaseOffset: 2, Position: 3, Time: 4, Note: []byte("note")}
	stored := "\x01\x02" + zeros(7) + "\x03" + zeros(7) + "\x04" + zeros(7) + "note"
	if got, ok := DecodeOnce([]byte(stored)); !ok || !reflect.DeepEqual(got, once) || string(once.Encode()) != stored {
		t.Errorf("decoded %+v, encoded %q", got, once.Encode())
	}
	retained := Retained{Queue: moving, Offset: 5, Expires: 6, Batch: []byte("batch")}
	stored = "\x01\xab" + zeros(15) + "\x01" + zeros(3) + "\x05" + zeros(7) + "\x06" + zeros(7) + "batch"
	got, err := DecodeRetained([]byte(stored))
	if err != nil || !reflect.DeepEqual(got, retained) || string(retained.Encode()) != stored {
		t.Errorf("decoded %+v, %v, encoded %q", got, err, retained.Encode())
	}
}
