package suites

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/duolog/duolog/test/harness/node"
)

// toxiproxy is the proxy through which tests drop connections to the nodes.
const toxiproxy = "github.com/Shopify/toxiproxy/v2/cmd/server@v2.11.0"

// proxy is a toxiproxy in front of the nodes, which it names kafka1, kafka2 and so on.
type proxy struct {
	listens []string // where clients reach the nodes
	api     string   // where tests reach toxiproxy

	binary  string
	config  string
	process *exec.Cmd
}

// newProxy installs toxiproxy in dir and reserves its ports. It runs before the nodes start, because they advertise
// these ports.
func newProxy(ctx context.Context, dir string, nodes int) (*proxy, error) {
	install := exec.CommandContext(ctx, "go", "install", toxiproxy)
	install.Env = append(os.Environ(), "GOBIN="+dir)
	if out, err := install.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("install toxiproxy: %w: %s", err, out)
	}
	addresses, err := node.FreeAddresses(nodes + 1)
	if err != nil {
		return nil, err
	}
	return &proxy{
		listens: addresses[1:], api: addresses[0],
		binary: filepath.Join(dir, "server"), config: filepath.Join(dir, "toxiproxy.json"),
	}, nil
}

// start starts toxiproxy in front of the nodes at upstreams.
func (p *proxy) start(ctx context.Context, upstreams []string) error {
	var proxies []map[string]any
	for i, upstream := range upstreams {
		proxies = append(proxies, map[string]any{
			"name": fmt.Sprint("kafka", i+1), "listen": p.listens[i], "upstream": upstream, "enabled": true,
		})
	}
	config, err := json.Marshal(proxies)
	if err != nil {
		return err
	}
	if err := os.WriteFile(p.config, config, 0o644); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(p.api)
	if err != nil {
		return err
	}
	p.process = exec.Command(p.binary, "-host", host, "-port", port, "-config", p.config)
	p.process.SysProcAttr = node.DieWithParent()
	if err := p.process.Start(); err != nil {
		return err
	}
	for _, address := range p.listens {
		if err := awaitListener(ctx, address); err != nil {
			p.stop()
			return fmt.Errorf("toxiproxy: %w", err)
		}
	}
	return nil
}

func awaitListener(ctx context.Context, address string) error {
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			return conn.Close()
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("no listener at %s: %w", address, err)
		}
	}
}

func (p *proxy) stop() {
	_ = p.process.Process.Kill() // it may have exited
	_ = p.process.Wait()         // it was killed
}
