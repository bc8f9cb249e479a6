package listeners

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
func (s *Set) portInUse(taken config.Listener) error {
	address := net.JoinHostPort(taken.Host, strconv.Itoa(taken.Port))
	for _, d := range s.listeners {
		if d.Port == taken.Port && d.Host == taken.Host {
			return fmt.Errorf("listeners %s and %s both use %s; give each its own port", d.Name, taken.Name, address)
		}
	}
	listeners := s.freeListeners()
	advice := "with --listeners " + shell.Quote(listeners)
	// A flag conflicts with a value from another source, except with the defaults of a container image.
	source := s.opts.Given["listeners"]
	if source != "" && !strings.HasPrefix(source, "flag ") && !strings.Contains(source, "_FALLBACK_") {
		advice = fmt.Sprintf("by changing %s to listeners=%s", source, listeners)
	}
	also := ""
	if s.opts.Given["advertised.listeners"] != "" {
		also = "; change advertised.listeners to match"
	}
	return fmt.Errorf("listener %s: %s is in use by another program; stop it, or choose another port, for example %s%s",
		taken.Name, address, advice, also)
}

// freeListeners returns the node's listeners, with a free port for each one whose port is taken. It includes the
// default listeners, which an explicit list would turn off.
func (s *Set) freeListeners() string {
	var used []int
	for _, l := range s.opts.Listeners {
		used = append(used, l.Port)
	}
	var all []string
	for i, l := range s.opts.Listeners {
		if l.Implicit && l.Protocol == config.Controller {
			continue // it is added again, on a free port
		}
		isBound := i < len(s.listeners) && s.listeners[i].BoundPort() == l.Port
		if l.Port != 0 && !isBound && !s.isFree(l.Host, l.Port) {
			l.Port = s.freePort(l, used)
			used = append(used, l.Port)
		}
		all = append(all, l.Name+"://"+net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
	}
	return strings.Join(all, ",")
}

// freePort returns a free port that resembles the listener's, or 0, which stands for any free port.
func (s *Set) freePort(l config.Listener, used []int) int {
	const step = 100 // a RocketMQ listener also uses the neighbouring ports
	for port := 10_000 + l.Port%50_000; port < 1<<16; port += step {
		if !slices.Contains(used, port) && s.isFree(l.Host, port) {
			return port
		}
	}
	return 0
}

func (s *Set) isFree(host string, port int) bool {
	socket, err := s.opts.Network.Listen(net.JoinHostPort(host, strconv.Itoa(port)))
	return err == nil && socket.Close() == nil
}
