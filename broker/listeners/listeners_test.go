package listeners

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/memnet"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft"
)

// Each listener uses the connection settings of its protocol.
func TestListenersUseProtocolSettings(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Kafka.Idle, o.RocketMQ.Idle, o.Kafka.RequestBytes = -1, 5*time.Second, 2<<20
	s := bind(t, o)
	for _, d := range s.listeners {
		if d.Wire == nil {
			continue
		}
		w := s.wireOptions(d, nil)
		forKafka := w.IdleTimeout > 1000*time.Hour && w.MaxFrameBytes == 2<<20
		forRocketMQ := w.IdleTimeout == 5*time.Second && w.MaxFrameBytes > 2<<20
		if d.Protocol == config.Kafka && !forKafka || d.Protocol != config.Kafka && !forRocketMQ {
			t.Errorf("%s: %+v", d.Name, w)
		}
	}
}

// testOptions returns the options of a node with the default listeners on free ports.
func testOptions(fs vfs.FS) config.Options {
	o := config.Options{
		FS: fs, DataDir: "data", Logger: slog.New(slog.DiscardHandler), Listeners: config.DefaultListeners(),
	}
	for i := range o.Listeners {
		o.Listeners[i].Port = 0
	}
	return o
}

// newSet returns the unbound listeners of a node whose metadata is not open. They close at the end of the test.
func newSet(t *testing.T, o config.Options) *Set {
	o = o.WithDefaults()
	must.OK(t, o.FS.MkdirAll(o.DataDir))
	var running sync.WaitGroup
	s := New(Config{
		Options: &o, Current: func() *config.Options { return &o }, Metadata: func() *kraft.Node { return nil },
		Metrics: metrics.New(), CheckUser: func(string) error { return nil },
		Run:  func(task func(context.Context)) { running.Go(func() { task(t.Context()) }) },
		Fail: func(err error) { t.Error(err) },
	})
	t.Cleanup(func() {
		s.Close(t.Context())
		running.Wait()
	})
	return s
}

func bind(t *testing.T, o config.Options) *Set {
	t.Helper()
	s := newSet(t, o)
	must.OK(t, s.Bind())
	return s
}

func TestPortConflictAdvice(t *testing.T) {
	kafka := config.Listener{Name: "PLAINTEXT", Protocol: config.Kafka, Host: "127.0.0.1", Port: 9092}
	other := kafka
	other.Name = "OTHER"
	for _, test := range []struct {
		listeners []config.Listener
		taken     map[int]bool
		given     map[string]string
		want      string
	}{
		{[]config.Listener{kafka, other}, map[int]bool{}, nil, "listeners PLAINTEXT and OTHER both use 127.0.0.1:9092"},
		{[]config.Listener{kafka}, map[int]bool{9092: true}, nil, "with --listeners PLAINTEXT://127.0.0.1:19092"},
		{[]config.Listener{kafka}, map[int]bool{9092: true, 19092: true}, nil, "PLAINTEXT://127.0.0.1:19192"},
		{
			[]config.Listener{kafka}, map[int]bool{9092: true},
			map[string]string{"listeners": "a.conf (line 1)", "advertised.listeners": "a.conf (line 2)"},
			"by changing a.conf (line 1) to listeners=PLAINTEXT://127.0.0.1:19092; change advertised.listeners",
		},
	} {
		o := testOptions(vfs.NewMemory())
		o.Listeners = test.listeners
		o.Network = &somePorts{taken: test.taken}
		o.Given = test.given
		if err := newSet(t, o).Bind(); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

func TestImplicitListenerMovesToFreePort(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Listeners = []config.Listener{{Name: "HTTP", Protocol: config.HTTP, Host: "127.0.0.1", Port: 80, Implicit: true}}
	o.Network = &somePorts{taken: map[int]bool{80: true}}
	if got := bind(t, o).Addresses()[0].Advertised; got != "127.0.0.1:40002" {
		t.Errorf("advertised %s", got)
	}
}

// Close frees the ports that no other component has taken.
func TestCloseSkipsTakenListeners(t *testing.T) {
	ports := &somePorts{taken: map[int]bool{}}
	o := testOptions(vfs.NewMemory())
	o.Network = ports
	o.Listeners = []config.Listener{
		{Name: "CONTROLLER", Protocol: config.Controller, Port: 1},
		{Name: "HTTP", Protocol: config.HTTP, Port: 2},
		{Name: "UNSERVED", Protocol: config.HTTP, Port: 3},
	}
	s := bind(t, o)
	s.TakeController()
	s.TakeHTTP(s.First(config.HTTP))
	s.Close(t.Context())
	if got := slices.Sorted(maps.Keys(ports.taken)); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("ports %v are still bound", got)
	}
}

func TestDirectoryListsOwnHostFirst(t *testing.T) {
	o := testOptions(vfs.NewMemory())
	o.Network = &memnet.Network{}
	o.Listeners = []config.Listener{
		{Name: "INSIDE", Protocol: config.Kafka, Host: "127.0.0.1", Port: 1, AdvertisedHost: "inside"},
		{Name: "OUTSIDE", Protocol: config.Kafka, Host: "127.0.0.1", Port: 2, AdvertisedHost: "outside"},
		{Name: "CONTROLLER", Protocol: config.Controller, Host: "127.0.0.1", Port: 3},
	}
	s := bind(t, o)
	for i, want := range [][]string{{"inside:1", "outside:2"}, {"outside:2", "inside:1"}} {
		var got []string
		for _, e := range s.Directory(s.listeners[i]).Listeners {
			got = append(got, e.Address)
		}
		if !slices.Equal(got, want) {
			t.Errorf("at %s: got %v, want %v", s.listeners[i].Name, got, want)
		}
	}
}
