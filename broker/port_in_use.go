package broker

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/internal/shell"
)

// portInUse returns the error for a listener whose port is taken, with a value of listeners that starts the node.
func (b *Broker) portInUse(taken config.Listener) error {
	address := net.JoinHostPort(taken.Host, strconv.Itoa(taken.Port))
	for _, d := range b.listeners {
		if d.Port == taken.Port && d.Host == taken.Host {
			return fmt.Errorf("listeners %s and %s both use %s; give each its own port", d.Name, taken.Name, address)
		}
	}
	listeners := b.freeListeners()
	advice := "with --listeners " + shell.Quote(listeners)
	// A flag conflicts with a value from another source, except with the defaults of a container image.
	source := b.opts.Given["listeners"]
	if source != "" && !strings.HasPrefix(source, "flag ") && !strings.Contains(source, "_FALLBACK_") {
		advice = fmt.Sprintf("by changing %s to listeners=%s", source, listeners)
	}
	also := ""
	if b.opts.Given["advertised.listeners"] != "" {
		also = "; change advertised.listeners to match"
	}
	return fmt.Errorf("listener %s: %s is in use by another program; stop it, or choose another port, for example %s%s",
		taken.Name, address, advice, also)
}

// freeListeners returns the node's listeners, with a free port for each one whose port is taken. It includes the
// default listeners, which an explicit list would turn off.
func (b *Broker) freeListeners() string {
	var used []int
	for _, l := range b.opts.Listeners {
		used = append(used, l.Port)
	}
	var all []string
	for i, l := range b.opts.Listeners {
		if l.Implicit && l.Protocol == config.Controller {
			continue // it is added again, on a free port
		}
		isBound := i < len(b.listeners) && b.listeners[i].port() == l.Port
		if l.Port != 0 && !isBound && !b.isFree(l.Host, l.Port) {
			l.Port = b.freePort(l, used)
			used = append(used, l.Port)
		}
		all = append(all, l.Name+"://"+net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
	}
	return strings.Join(all, ",")
}

// freePort returns a free port that resembles the listener's, or 0, which stands for any free port.
func (b *Broker) freePort(l config.Listener, used []int) int {
	const step = 100 // a RocketMQ listener also uses the neighbouring ports
	for port := 10_000 + l.Port%50_000; port < 1<<16; port += step {
		if !slices.Contains(used, port) && b.isFree(l.Host, port) {
			return port
		}
	}
	return 0
}

func (b *Broker) isFree(host string, port int) bool {
	socket, err := b.opts.Network.Listen(net.JoinHostPort(host, strconv.Itoa(port)))
	return err == nil && socket.Close() == nil
}
