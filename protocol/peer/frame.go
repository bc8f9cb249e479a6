package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// A frame is a four-byte big-endian length followed by that many bytes, the first of which is the frame type. All other
// numbers are little-endian. See docs/format/peer.md.
const (
	frameHello    = 1 // opens a connection
	frameWelcome  = 2 // response to a hello
	frameMessage  = 3 // message of a replicated log
	frameRequest  = 4
	frameResponse = 5
	framePing     = 6
	framePong     = 7
)

// The supported versions of the peer protocol.
const (
	oldestVersion = 1
	newestVersion = 1
)

// magic starts a hello and distinguishes it from the first bytes of other protocols.
const magic = "duolog peer"

const (
	lengthBytes   = 4
	messageHead   = 1 + 16         // kind, log
	requestHead   = 1 + 1 + 8 + 4  // kind, service, number, timeout in ms
	responseHead  = 1 + 1 + 8      // kind, outcome, number
	identityHead  = 4 + 16 + 1     // node, directory, length of the cluster id
	maxHello      = 1024           // maximum size of a hello or welcome
	maxErrorBytes = 500            // maximum length of an error message
	maxTimeout    = 24 * time.Hour // maximum request timeout
)

// Outcomes of a request.
const (
	outcomeDone   = 0
	outcomeFailed = 1 // an error message follows
	outcomeBusy   = 2
)

// ErrBadFrame means that a frame is not valid in the peer protocol.
var ErrBadFrame = errors.New("invalid peer frame")

// Identity identifies a node.
type Identity struct {
	Cluster   string // cluster id; empty until the node has joined a cluster
	Node      int32
	Directory [16]byte // id of its data directory
}

// hello is the first frame sent by the connecting side.
type hello struct {
	oldest, newest byte
	identity       Identity
	target         int32 // id of the node that the sender expects to reach
}

// welcome is the response to a hello. A non-empty rejection gives the reason why the connection is rejected.
type welcome struct {
	version   byte
	identity  Identity
	rejection string
}

func appendIdentity(b []byte, i *Identity) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(i.Node))
	b = append(b, i.Directory[:]...)
	b = append(b, byte(len(i.Cluster)))
	return append(b, i.Cluster...)
}

func (h *hello) encode() []byte {
	b := append([]byte{frameHello}, magic...)
	b = append(b, h.oldest, h.newest)
	b = binary.LittleEndian.AppendUint32(b, uint32(h.target))
	return appendIdentity(b, &h.identity)
}

func decodeHello(b []byte) (h hello, err error) {
	const head = 1 + len(magic) + 2 + 4
	if len(b) < head || len(b) > maxHello || b[0] != frameHello || string(b[1:1+len(magic)]) != magic {
		return h, fmt.Errorf("%w: expected a hello", ErrBadFrame)
	}
	at := 1 + len(magic)
	h.oldest, h.newest = b[at], b[at+1]
	h.target = int32(binary.LittleEndian.Uint32(b[at+2:]))
	rest, err := decodeIdentity(b[head:], &h.identity)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%w: %d trailing bytes", ErrBadFrame, len(rest))
	}
	return h, err
}

func (w *welcome) encode() []byte {
	b := appendIdentity([]byte{frameWelcome, w.version}, &w.identity)
	return append(b, clip(w.rejection)...)
}

func decodeWelcome(b []byte) (w welcome, err error) {
	if len(b) < 2 || len(b) > maxHello || b[0] != frameWelcome {
		return w, fmt.Errorf("%w: expected a welcome", ErrBadFrame)
	}
	w.version = b[1]
	rest, err := decodeIdentity(b[2:], &w.identity)
	w.rejection = string(rest)
	return w, err
}

// decodeIdentity decodes an identity into i and returns the remaining bytes.
func decodeIdentity(b []byte, i *Identity) (rest []byte, err error) {
	if len(b) < identityHead || len(b) < identityHead+int(b[identityHead-1]) {
		return nil, fmt.Errorf("%w: truncated node identity", ErrBadFrame)
	}
	i.Node = int32(binary.LittleEndian.Uint32(b))
	copy(i.Directory[:], b[4:])
	end := identityHead + int(b[identityHead-1])
	i.Cluster = string(b[identityHead:end])
	return b[end:], nil
}

// request is a frame that expects a response.
type request struct {
	service Service
	number  uint64
	timeout time.Duration
	body    []byte // aliases the frame
}

func (r *request) head() []byte {
	b := append(make([]byte, 0, requestHead), frameRequest, byte(r.service))
	b = binary.LittleEndian.AppendUint64(b, r.number)
	return binary.LittleEndian.AppendUint32(b,
		uint32(min(max(r.timeout, time.Millisecond), maxTimeout)/time.Millisecond))
}

func decodeRequest(b []byte) (r request, err error) {
	if len(b) < requestHead || b[0] != frameRequest {
		return r, fmt.Errorf("%w: malformed request of %d bytes", ErrBadFrame, len(b))
	}
	millis := binary.LittleEndian.Uint32(b[10:])
	r = request{
		service: Service(b[1]), number: binary.LittleEndian.Uint64(b[2:]),
		timeout: min(time.Duration(millis)*time.Millisecond, maxTimeout), body: b[requestHead:],
	}
	return r, nil
}

// response is the outcome of a request: a body or an error message.
type response struct {
	outcome byte
	number  uint64
	body    []byte // aliases the frame
}

func (a *response) head() []byte {
	b := append(make([]byte, 0, responseHead), frameResponse, a.outcome)
	return binary.LittleEndian.AppendUint64(b, a.number)
}

func decodeResponse(b []byte) (a response, err error) {
	if len(b) < responseHead || b[0] != frameResponse || b[1] > outcomeBusy {
		return a, fmt.Errorf("%w: malformed response of %d bytes", ErrBadFrame, len(b))
	}
	return response{outcome: b[1], number: binary.LittleEndian.Uint64(b[2:]), body: b[responseHead:]}, nil
}

// messageFrameHead returns the header of a message frame for a log.
func messageFrameHead(log [16]byte) []byte { return append([]byte{frameMessage}, log[:]...) }

// decodeMessage returns the log id and the payload of a message frame.
func decodeMessage(b []byte) (log [16]byte, message []byte, err error) {
	if len(b) < messageHead || b[0] != frameMessage {
		return log, nil, fmt.Errorf("%w: malformed message of %d bytes", ErrBadFrame, len(b))
	}
	copy(log[:], b[1:])
	return log, b[messageHead:], nil
}

// clip truncates an error message to maxErrorBytes.
func clip(s string) string { return s[:min(len(s), maxErrorBytes)] }
