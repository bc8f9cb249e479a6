package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/peer"
	"github.com/duolog/duolog/raftlog"
)

// fileTimeout limits the read of one chunk of a snapshot file.
const fileTimeout = 5 * time.Second

// fileHead is the size of the header before the file name in a request: the log's uid, the offset and the length.
const fileHead = 16 + 8 + 4

// maxFilePart limits the bytes that one request can read.
const maxFilePart = 4 << 20

func (t *transport) FetchFile(from raftlog.ReplicaID, file string, off int64, buf []byte) (int, error) {
	node := t.node(from)
	if node == image.NoNode {
		return 0, fmt.Errorf("node of replica %d is unknown", from)
	}
	buf = buf[:min(len(buf), maxFilePart)]
	request := append(make([]byte, 0, fileHead+len(file)), t.uid[:]...)
	request = binary.LittleEndian.AppendUint64(request, uint64(off))
	request = binary.LittleEndian.AppendUint32(request, uint32(len(buf)))
	ctx, cancel := context.WithTimeout(t.p.ctx, fileTimeout)
	defer cancel()
	part, err := t.p.mesh.Call(ctx, int32(node), ServiceFiles, true, append(request, file...))
	if err != nil {
		return 0, err
	}
	if len(part) > len(buf) {
		return 0, fmt.Errorf("node %d returned %d bytes, more than the %d requested", node, len(part), len(buf))
	}
	return copy(buf, part), nil
}

// handleFileRead reads a chunk of a snapshot file for another node.
func (p *Network) handleFileRead(_ context.Context, _ peer.Identity, body []byte) ([]byte, error) {
	if len(body) < fileHead {
		return nil, errors.New("file request is truncated")
	}
	log := p.log(raftlog.UID(body[:16]))
	if log == nil {
		return nil, errors.New("log is not open on this node")
	}
	off, size := int64(binary.LittleEndian.Uint64(body[16:])), binary.LittleEndian.Uint32(body[24:])
	if size > maxFilePart {
		return nil, fmt.Errorf("read of %d bytes exceeds the limit of %d", size, maxFilePart)
	}
	buf := make([]byte, size)
	n, err := log.ReadSnapshotFile(string(body[fileHead:]), off, buf)
	return buf[:n], err
}
