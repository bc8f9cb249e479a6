package kafka

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/auth/scram"
	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/logtext"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/protocol/wire"
)

// pipeListener is a listener that accepts the connections sent to it.
type pipeListener chan net.Conn

func (p pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipeListener) Close() error   { close(p); return nil }
func (p pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// saslServer is a server that requires authentication as alice with the password pencil. It runs on virtual time.
type saslServer struct {
	t          *testing.T
	pipe       pipeListener
	log        *logtext.Text
	principals []string // principals of the Metadata requests received
}

func newSASLServer(t *testing.T, session time.Duration) *saslServer {
	t.Helper()
	g := &saslServer{t: t, pipe: make(pipeListener), log: &logtext.Text{}}
	salted, err := scram.Salted(scram.SHA256, "pencil", []byte("salt"), scram.MinIterations)
	must.OK(t, err)
	kept := scram.New(scram.SHA256, []byte("salt"), salted, scram.MinIterations)
	table, err := NewTable([]API{
		{Key: kmsg.ApiVersions, Max: 4, Handle: func(*Request) Reply { return Now(kmsg.NewPtrApiVersionsResponse()) }},
		{Key: kmsg.SASLHandshake, Max: 1, Handle: func(*Request) Reply {
			return Now(&kmsg.SASLHandshakeResponse{ErrorCode: 34})
		}},
		{Key: kmsg.SASLAuthenticate, Max: 2, Handle: func(*Request) Reply {
			return Now(&kmsg.SASLAuthenticateResponse{ErrorCode: 34})
		}},
		{Key: kmsg.Metadata, Max: 13, Handle: func(r *Request) Reply {
			g.principals = append(g.principals, r.Conn.wire.Principal())
			return Now(kmsg.NewPtrMetadataResponse())
		}},
	})
	must.OK(t, err)
	server, err := NewServer(table, Options{SASL: func(string) SASLConfig {
		return SASLConfig{Mechanisms: []string{"PLAIN", "SCRAM-SHA-256"}, Session: session, Delay: time.Second,
			Users: func(user string, m scram.Mechanism) (scram.Credential, bool) {
				return kept, user == "alice" && m == scram.SHA256
			}}
	}})
	must.OK(t, err)
	l, err := wire.NewListener(g.pipe,
		wire.Options{Name: "SASL", RequireAuth: true, Logger: slog.New(slog.NewTextHandler(g.log, nil))})
	must.OK(t, err)
	go func() { _ = l.Serve(server.Serve) }()
	t.Cleanup(func() { must.OK(t, l.Close(context.Background())) })
	return g
}

func (g *saslServer) dial() net.Conn {
	ours, theirs := net.Pipe()
	g.pipe <- theirs
	g.t.Cleanup(func() { _ = ours.Close() })
	return ours
}

// roundTrip sends a request and returns the response, or false if the connection closes instead.
func roundTrip(t *testing.T, c net.Conn, r kmsg.Request, version int16) (kmsg.Response, bool) {
	t.Helper()
	r.SetVersion(version)
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, r, 1)); err != nil {
		return nil, false
	}
	frame, ok := token(c, nil)
	if !ok {
		return nil, false
	}
	response := r.ResponseKind()
	frame = frame[4:]
	if response.IsFlexible() && r.Key() != keyApiVersions {
		frame = frame[1:]
	}
	must.OK(t, response.ReadFrom(frame))
	return response, true
}

// token writes a frame, unless message is nil, and reads the next frame.
func token(c net.Conn, message []byte) ([]byte, bool) {
	if message != nil {
		if _, err := c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)); err != nil {
			return nil, false
		}
	}
	var length [4]byte
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return nil, false
	}
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	_, err := io.ReadFull(c, frame)
	return frame, err == nil
}

func handshakeRequest(mechanism string) *kmsg.SASLHandshakeRequest {
	return &kmsg.SASLHandshakeRequest{Mechanism: mechanism}
}

func authenticateRequest(message string) *kmsg.SASLAuthenticateRequest {
	return &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(message)}
}

const rightPassword = "\x00alice\x00pencil"

// TestRequestsRejectedBeforeAuth checks that no request reaches a handler before authentication, and that the log gives
// the reason for closing the connection.
func TestRequestsRejectedBeforeAuth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newSASLServer(t, 0)
		for name, before := range map[string]func(net.Conn){
			"nothing":     func(net.Conn) {},
			"versions":    func(c net.Conn) { roundTrip(t, c, kmsg.NewPtrApiVersionsRequest(), 3) },
			"a handshake": func(c net.Conn) { roundTrip(t, c, handshakeRequest("PLAIN"), 1) },
			"partial exchange": func(c net.Conn) {
				roundTrip(t, c, handshakeRequest("SCRAM-SHA-256"), 1)
				roundTrip(t, c, authenticateRequest("n,,n=alice,r=abc"), 2)
			},
			"a wrong password": func(c net.Conn) {
				roundTrip(t, c, handshakeRequest("PLAIN"), 1)
				roundTrip(t, c, authenticateRequest("\x00alice\x00pen"), 2)
			},
			"no mechanism": func(c net.Conn) { roundTrip(t, c, handshakeRequest("GSSAPI"), 1) },
		} {
			c := g.dial()
			before(c)
			response, ok := roundTrip(t, c, kmsg.NewPtrMetadataRequest(), 13)
			if ok && response.(*kmsg.MetadataResponse).ErrorCode == errorIllegalState {
				// sent during an exchange, which then fails
				response, ok = roundTrip(t, c, authenticateRequest(rightPassword), 2)
			}
			if ok || len(g.principals) > 0 {
				t.Errorf("after %s a request returned %+v", name, response)
			}
		}
		synctest.Wait() // a connection is logged after it is closed
		if !strings.Contains(g.log.String(), "wire: authentication failed") {
			t.Errorf("the log does not say why:\n%s", g.log)
		}
	})
}

// TestSASLAuthentication checks that both handshake versions accept the right password, and that a failure reveals no
// details to the client.
func TestSASLAuthentication(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newSASLServer(t, 0)
		c := g.dial()
		if response, _ := roundTrip(t, c, handshakeRequest("PLAIN"),
			1); response.(*kmsg.SASLHandshakeResponse).ErrorCode != 0 {
			t.Fatalf("%+v", response)
		}
		if response, _ := roundTrip(t, c, authenticateRequest(rightPassword),
			2); response.(*kmsg.SASLAuthenticateResponse).ErrorCode != 0 {
			t.Fatalf("%+v", response)
		}
		if _, ok := roundTrip(t, c, kmsg.NewPtrMetadataRequest(), 9); !ok || g.principals[0] != "User:alice" {
			t.Errorf("served: %v, as %q", ok, g.principals)
		}
		if response, _ := roundTrip(t, c, handshakeRequest("PLAIN"),
			1); response.(*kmsg.SASLHandshakeResponse).ErrorCode != 34 {
			t.Errorf("a second login on a connection without sessions: %+v", response)
		}

		c = g.dial()
		roundTrip(t, c, handshakeRequest("PLAIN"), 0)
		if response, ok := token(c, []byte(rightPassword)); !ok || len(response) > 0 {
			t.Errorf("response without headers: %q, %v", response, ok)
		}
		if _, ok := roundTrip(t, c, kmsg.NewPtrMetadataRequest(), 9); !ok || len(g.principals) != 2 {
			t.Errorf("served: %v, as %q", ok, g.principals)
		}

		const wantMessage = "authentication with PLAIN failed: invalid username or password"
		for _, message := range []string{"\x00alice\x00pen", "\x00bob\x00pencil"} {
			c, began := g.dial(), time.Now()
			roundTrip(t, c, handshakeRequest("PLAIN"), 1)
			response, _ := roundTrip(t, c, authenticateRequest(message), 2)
			failed, _ := response.(*kmsg.SASLAuthenticateResponse)
			if failed == nil || failed.ErrorCode != 58 || *failed.ErrorMessage != wantMessage ||
				time.Since(began) != time.Second {
				t.Errorf("%q returned %+v after %v", message, failed, time.Since(began))
			}
		}
		c = g.dial()
		response, _ := roundTrip(t, c, handshakeRequest("GSSAPI"), 1)
		if rejected := response.(*kmsg.SASLHandshakeResponse); rejected.ErrorCode != 33 ||
			len(rejected.SupportedMechanisms) != 2 {
			t.Errorf("response to an unknown mechanism: %+v", rejected)
		}
	})
}

// TestReauthentication checks that a session continues only if the client re-authenticates in time as the same user.
func TestReauthentication(t *testing.T) {
	const session = time.Minute
	for name, test := range map[string]struct {
		wait   time.Duration
		again  bool
		with   string // mechanism
		as     string
		served bool
	}{
		"in time":              {session - time.Second, false, "", "", true},
		"too late":             {session + time.Second, false, "", "", false},
		"reauthenticated":      {session - time.Second, true, "PLAIN", rightPassword, true},
		"reauthenticated late": {session + time.Second, true, "PLAIN", rightPassword, true},
		"wrong password":       {session - time.Second, true, "PLAIN", "\x00alice\x00pen", false},
		"different mechanism":  {session - time.Second, true, "SCRAM-SHA-256", "n,,n=alice,r=abc", false},
		"too soon":             {time.Second / 2, true, "PLAIN", rightPassword, true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g := newSASLServer(t, session)
				c := g.dial()
				roundTrip(t, c, handshakeRequest("PLAIN"), 1)
				if response, _ := roundTrip(t, c, authenticateRequest(rightPassword),
					2); response.(*kmsg.SASLAuthenticateResponse).SessionLifetimeMillis != session.Milliseconds() {
					t.Errorf("%+v", response)
				}
				time.Sleep(test.wait) // virtual time
				if test.again {
					response, _ := roundTrip(t, c, handshakeRequest(test.with), 1)
					if code := response.(*kmsg.SASLHandshakeResponse).ErrorCode; (code == 34) !=
						(test.wait < time.Second) {
						t.Errorf("the handshake returned %d", code)
					}
					roundTrip(t, c, authenticateRequest(test.as), 2)
				}
				if _, ok := roundTrip(t, c, kmsg.NewPtrMetadataRequest(), 9); ok != test.served {
					t.Errorf("served: %v", ok)
				}
			})
		})
	}
}

// TestLargeFrameRejectedBeforeAuth checks that a large frame closes the connection before memory is allocated for it.
func TestLargeFrameRejectedBeforeAuth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newSASLServer(t, 0)
		c := g.dial()
		if response, ok := token(c, make([]byte, maxAuthBytes+1)); ok {
			t.Errorf("response is %q", response)
		}
		synctest.Wait()
		if !strings.Contains(g.log.String(), wire.ErrFrameTooLarge.Error()) {
			t.Errorf("the log does not say why:\n%s", g.log)
		}
	})
}
