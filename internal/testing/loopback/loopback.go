// Package loopback allocates loopback addresses for test nodes, which must know each other's addresses before they
// start and keep their own across restarts.
package loopback

import (
	"fmt"
	"net"
	"sync"
)

// Node ports lie below the ephemeral range, so a killed node finds its ports still free on restart. The ports are
// divided into blocks, one per process. A process holds its block's first port for its lifetime, so concurrent tests
// never get each other's ports, even those of a stopped node.
const (
	firstPort = 20_000
	lastPort  = 30_000
	blockSize = 400
)

// block is this process's port block.
var block struct {
	sync.Mutex
	held  net.Listener // listener on the first port; nil until a block is reserved
	first int
	given int // number of ports handed out
}

// FreeAddresses returns distinct unused addresses on 127.0.0.1. A port is reused only after all others in the block.
func FreeAddresses(count int) ([]string, error) {
	block.Lock()
	defer block.Unlock()
	if block.held == nil {
		if err := reserve(); err != nil {
			return nil, err
		}
	}
	var addresses []string
	for range blockSize - 1 {
		if len(addresses) == count {
			break
		}
		address := localAddress(block.first + 1 + block.given%(blockSize-1))
		block.given++
		l, err := net.Listen("tcp", address)
		if err != nil {
			continue // in use
		}
		if err := l.Close(); err != nil {
			return nil, err
		}
		addresses = append(addresses, address)
	}
	if len(addresses) < count {
		return nil, fmt.Errorf("need %d addresses, but only %d of the %d ports from %d are free", count, len(addresses),
			blockSize, block.first)
	}
	return addresses, nil
}

// reserve takes the first block that no other process holds.
func reserve() error {
	for first := firstPort; first < lastPort; first += blockSize {
		l, err := net.Listen("tcp", localAddress(first))
		if err == nil {
			block.held, block.first = l, first
			return nil
		}
	}
	return fmt.Errorf("127.0.0.1 has no block of free ports between %d and %d", firstPort, lastPort)
}

func localAddress(port int) string { return fmt.Sprint("127.0.0.1:", port) }
