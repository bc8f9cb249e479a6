package raftlog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/raftlog/internal/entry"
)

func testLog(o Options) *Log {
	return &Log{opt: o.WithDefaults(), inbox: newInbox(512 << 10)}
}

func randomBytes(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// TestBundlesKeepOrderAndBounds bundles random proposals into entries and parses the commands back from the payloads.
func TestBundlesKeepOrderAndBounds(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	l := testLog(Options{BundleBytes: 1000, BundleWeight: 50, RoundBytes: 20_000})
	var queue []*Ticket
	for i := range 400 {
		c := Command{
			Kind: uint8(1 + i%100), Version: uint8(i), Weight: uint32(rng.IntN(20)),
			Head: randomBytes(rng, rng.IntN(40)), Body: randomBytes(rng, rng.IntN(900)),
		}
		queue = append(queue, &Ticket{command: c, bodyCRC: crc32c.Sum(c.Body)})
	}
	want := queue
	for rest := queue; len(rest) > 0; {
		var bundles []*bundle
		bundles, rest = l.bundles(rest, 77)
		round := 0
		for _, b := range bundles {
			whole := slices.Concat(b.payload.gather()...)
			if b.payload.crc != crc32c.Sum(whole) {
				t.Fatal("payload checksum is wrong")
			}
			if entry.PayloadTime(whole) != 77 {
				t.Fatal("payload time is wrong")
			}
			location := Location{Segment: 5, Offset: 100, Length: uint32(len(whole))}
			parts, err := b.payload.parse(nil, location)
			must.OK(t, err)
			joined, err := entry.ParseCommands(nil, whole, location)
			if err != nil || len(joined) != len(b.tickets) || len(parts) != len(joined) {
				t.Fatalf("%d and %d commands of %d: %v", len(parts), len(joined), len(b.tickets), err)
			}
			weight := 0
			for i, c := range joined {
				in := want[0].command
				want = want[1:]
				weight += int(in.Weight)
				round += in.Size()
				if c.Kind != in.Kind || c.Version != in.Version || !bytes.Equal(c.Head, in.Head) ||
					!bytes.Equal(c.Body, in.Body) {
					t.Fatalf("command differs: %+v", c)
				}
				at := c.Location.Offset - 100
				if stored := whole[at : at+c.Location.Length]; !bytes.Equal(stored,
					append(bytes.Clone(in.Head), in.Body...)) {
					t.Fatal("place does not hold the command")
				}
				if parts[i].Location != c.Location || !bytes.Equal(parts[i].Body, c.Body) {
					t.Fatal("the two forms of a payload differ")
				}
				if b := bodyLocation(c); int(b.Length) != len(in.Body) ||
					b.Offset != c.Location.Offset+uint32(len(in.Head)) {
					t.Fatalf("body place %+v", b)
				}
			}
			if len(joined) > 1 && (weight > 50 || len(whole) > 1000+entry.TimeBytes) {
				t.Fatalf("bundle of %d bytes, weight %d", len(whole), weight)
			}
		}
		if round > 20_000+1000 {
			t.Fatalf("a round took %d bytes", round)
		}
	}
	if len(want) != 0 {
		t.Fatalf("%d commands are missing", len(want))
	}
}

func TestProposeRejectsInvalidCommands(t *testing.T) {
	l := testLog(Options{CommandBytes: 1 << 20, ProposalBytes: 1 << 20})
	for _, c := range []struct {
		name    string
		command Command
		want    error
	}{
		{"no kind", Command{}, ErrUndecodable},
		{"the log's kind", Command{Kind: entry.FirstInternalKind}, ErrUndecodable},
		{"too large", Command{Kind: 1, Body: make([]byte, 1<<20+1)}, ErrTooLarge},
		{"head too large", Command{Kind: 1, Head: make([]byte, MaxHead+1)}, ErrTooLarge},
	} {
		if _, err := l.Propose(c.command).Wait(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
	l.Propose(Command{Kind: 1, Body: make([]byte, 1<<20)})
	if _, err := l.Propose(Command{Kind: 1}).Wait(t.Context()); !errors.Is(err, ErrFull) {
		t.Errorf("over the budget: %v, want %v", err, ErrFull)
	}
}

func FuzzParseCommands(f *testing.F) {
	f.Add(slices.Concat(bundleSmall([]*Ticket{{command: Command{Kind: 1, Head: []byte("h"), Body: []byte("b")}}}, 10,
		5).payload.gather()...))
	f.Fuzz(func(t *testing.T, b []byte) {
		commands, err := entry.ParseCommands(nil, b, Location{Length: uint32(len(b))})
		if err != nil {
			if !errors.Is(err, ErrUndecodable) {
				t.Fatal(err)
			}
			return
		}
		n := entry.TimeBytes
		for _, c := range commands {
			n += entry.CommandHeaderBytes + len(c.Head) + len(c.Body)
		}
		if n != len(b) {
			t.Fatalf("commands cover %d of %d bytes", n, len(b))
		}
	})
}

func TestBodyCRCReusesKnownChecksum(t *testing.T) {
	body := []byte("a head without a known checksum, and a body with one")
	for from := range len(body) + 1 {
		c := Command{Body: body, Checked: Checked{From: from, CRC: crc32c.Sum(body[from:])}}
		if got, want := bodyCRC(&c), crc32c.Sum(body); got != want {
			t.Errorf("checked from %d: %08x, want %08x", from, got, want)
		}
	}
	if wrong := (Command{Body: body, Checked: Checked{From: 9, CRC: 1}}); bodyCRC(&wrong) == crc32c.Sum(body) {
		t.Error("the known checksum was not used")
	}
}

func TestLanesAreContiguous(t *testing.T) {
	// Each command is written as its lane and a letter. Lane 0 means no lane, and a capital letter means a large
	// command.
	for proposed, want := range map[string]string{
		"2a 1b 2c 1d":       "1b 1d 2a 2c",
		"2a 1b 0c 2d 1e 0f": "1b 2a 0c 1e 2d 0f",
		"0b 0a":             "0b 0a",
		"2a 1b 1C 2d 1e":    "1b 2a | 1C | 1e 2d",
	} {
		l := testLog(Options{})
		var queue []*Ticket
		for word := range strings.FieldsSeq(proposed) {
			c := Command{Kind: 1, Lane: uint64(word[0] - '0'), Head: []byte(word)}
			if word != strings.ToLower(word) {
				c.Body = make([]byte, l.opt.BundleBytes)
			}
			queue = append(queue, &Ticket{command: c})
		}
		bundles, _ := l.bundles(queue, 1)
		var entries []string
		for _, b := range bundles {
			commands, err := b.payload.parse(nil, Location{})
			must.OK(t, err)
			var words []string
			for i, c := range commands {
				words = append(words, string(c.Head))
				if !bytes.Equal(c.Head, b.tickets[i].command.Head) {
					t.Errorf("%s: %s gets the result of %s", proposed, b.tickets[i].command.Head, c.Head)
				}
			}
			entries = append(entries, strings.Join(words, " "))
		}
		if got := strings.Join(entries, " | "); got != want {
			t.Errorf("%s is stored as %s, want %s", proposed, got, want)
		}
	}
}

// bodyLocation returns the location of Body alone.
func bodyLocation(a Applied) Location {
	head := uint32(len(a.Head))
	return Location{Segment: a.Location.Segment, Offset: a.Location.Offset + head, Length: a.Location.Length - head}
}
