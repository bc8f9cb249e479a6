package listeners

import (
	"context"
	"net"
	"strconv"
	"syscall"
	"testing"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/testing/must"
)

// somePorts is a network on which some ports are in use. Free ports are assigned from 40002 upward.
type somePorts struct {
	taken map[int]bool
	next  int
}

type boundPort struct {
	net.Listener
	ports *somePorts
	port  int
}

func (p *somePorts) Listen(address string) (net.Listener, error) {
	_, text, _ := net.SplitHostPort(address)
	port, _ := strconv.Atoi(text)
	if port == 0 {
		port = 40002 + p.next
		p.next++
	}
	if p.taken[port] {
		return nil, syscall.EADDRINUSE
	}
	p.taken[port] = true
	return &boundPort{ports: p, port: port}, nil
}

func (p *somePorts) Dial(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }

func (l *boundPort) Addr() net.Addr            { return &net.TCPAddr{Port: l.port} }
func (l *boundPort) Close() error              { delete(l.ports.taken, l.port); return nil }
func (l *boundPort) Accept() (net.Conn, error) { return nil, net.ErrClosed }

// The port advertised to Java clients up to 4.5.0 has a VIP port that belongs to the same listener.
func TestVIPPortSelection(t *testing.T) {
	tests := []struct {
		port  int
		taken []int
		told  int
		bound []int
	}{
		{10911, nil, 10911, []int{10909}},
		{10913, []int{10911, 10912}, 10915, []int{10915}}, // the third shard's port
		{10913, []int{10911, 10915}, 40002, []int{40000, 40002}},
		{10913, []int{10911, 10915, 40000}, 40003, []int{40001, 40003}},
		{3, nil, 3, []int{1}},
		{2, nil, 4, []int{4}},
		{1, nil, 3, []int{3}},
		{65535, nil, 65535, []int{65533}},
		{65535, []int{65533}, 40002, []int{40000, 40002}},
	}
	for _, test := range tests {
		ports := &somePorts{taken: map[int]bool{}}
		for _, p := range test.taken {
			ports.taken[p] = true
		}
		socket, err := ports.Listen(net.JoinHostPort("", strconv.Itoa(test.port)))
		must.OK(t, err)
		before := len(ports.taken)
		s := &Set{opts: &config.Options{Network: ports}}
		v := s.bindVIP(newListener(config.Listener{Protocol: config.RocketMQ, Port: test.port}, socket))
		if v.advertised != test.told || len(v.sockets) != len(test.bound) ||
			len(ports.taken) != before+len(test.bound) {
			t.Errorf("port %d with %v in use: advertised %d with %v, %d ports in use", test.port, test.taken,
				v.advertised,
				v.sockets, len(ports.taken)-before)
		}
		for _, p := range test.bound {
			if v.sockets[p] == nil {
				t.Errorf("port %d beside %v: %d is not bound", test.port, test.taken, p)
			}
		}
	}
	if d := newListener(config.Listener{Protocol: config.RocketMQ}, nil); d.sockets != nil {
		t.Error("a listener on any free port has one for old clients")
	}
}
