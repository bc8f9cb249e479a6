package system

import (
	"fmt"
	"os"
	"testing"

	"github.com/duolog/duolog/test/harness/node"
)

// namespaceNetwork gives each node and the clients a network namespace with a link to a bridge. The bridge has its own
// namespace, so that the host's firewall rules do not apply.
type namespaceNetwork struct {
	subnet string // first three octets
	mark   int    // makes names unique to this process
}

func newNamespaceNetwork(t *testing.T) *namespaceNetwork {
	t.Helper()
	w := &namespaceNetwork{mark: os.Getpid() % 100_000}
	w.subnet = fmt.Sprintf("10.213.%d", w.mark%250+1)
	run := func(args ...string) {
		if err := runProgram("ip", args...); err != nil {
			t.Fatalf("network namespaces need root and iproute2: %v", err)
		}
	}
	space := func(name string) {
		run("netns", "add", name)
		t.Cleanup(func() { // also deletes the links that end there
			if err := runProgram("ip", "netns", "del", name); err != nil {
				t.Error(err)
			}
		})
	}
	space(w.bridgeNamespace())
	run("-n", w.bridgeNamespace(), "link", "add", "switch", "type", "bridge")
	run("-n", w.bridgeNamespace(), "link", "set", "switch", "up")
	plug := func(cable string) {
		run("-n", w.bridgeNamespace(), "link", "set", cable, "master", "switch", "up")
	}
	clients := fmt.Sprintf("duolog%d", w.mark)
	run("link", "add", clients, "type", "veth", "peer", "name", "clients", "netns", w.bridgeNamespace())
	run("addr", "add", w.subnet+".254/24", "dev", clients)
	run("link", "set", clients, "up")
	plug("clients")
	for id := int32(1); id <= members; id++ {
		own := w.space(id)
		space(own)
		run("-n", w.bridgeNamespace(), "link", "add", w.cable(id), "type", "veth", "peer", "name", "eth0", "netns", own)
		run("-n", own, "addr", "add", w.address(id)+"/24", "dev", "eth0")
		run("-n", own, "link", "set", "eth0", "up")
		run("-n", own, "link", "set", "lo", "up")
		plug(w.cable(id))
	}
	return w
}

func (w *namespaceNetwork) bridgeNamespace() string { return fmt.Sprintf("duolog-%d", w.mark) }
func (w *namespaceNetwork) space(id int32) string   { return fmt.Sprintf("duolog-%d-%d", w.mark, id) }
func (w *namespaceNetwork) cable(id int32) string   { return fmt.Sprintf("node%d", id) }
func (w *namespaceNetwork) address(id int32) string { return fmt.Sprintf("%s.%d", w.subnet, id) }
func (w *namespaceNetwork) voter(id int32) string   { return w.address(id) + ":9093" }

func (w *namespaceNetwork) options(id int32) node.Options {
	at := w.address(id)
	return node.Options{
		Within: []string{"ip", "netns", "exec", w.space(id)},
		Listeners: fmt.Sprintf(
			"PLAINTEXT://%s:9092,ROCKETMQ://%s:10911,NAMESRV://%s:9876,HTTP://%s:8080,CONTROLLER://%s:9093",
			at, at, at, at, at),
	}
}

// set brings a node's link down or up.
func (w *namespaceNetwork) set(id int32, cut bool) error {
	state := "up"
	if cut {
		state = "down"
	}
	return runProgram("ip", "-n", w.bridgeNamespace(), "link", "set", w.cable(id), state)
}
