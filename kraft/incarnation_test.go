package kraft

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

var errKilled = errors.New("killed")

// history is a node's state after a series of kills: its identity file, the quorum's image, and the registrations that
// were sent. Any of those registrations can arrive, or arrive again, at any time.
type history struct {
	file  Identity
	img   *image.Image
	sent  []*controller.RegisterNode
	trace string // readable trace for failure messages
}

func newHistory(t *testing.T) *history {
	img, err := new(image.Image).Apply(&image.Cluster{ID: "c1"})
	must.OK(t, err)
	return &history{file: Identity{ClusterID: "c1", NodeID: 1, Directory: image.UUID{0xd1}}, img: img}
}

func (h *history) clone() *history {
	c := *h
	c.sent = slices.Clone(h.sent)
	return &c
}

func (h *history) record(format string, args ...any) { h.trace += fmt.Sprintf(format, args...) + "; " }

// key identifies a state.
func (h *history) key() string {
	key := fmt.Sprint(h.file.Incarnation[0], h.file.Previous[0], "image ", incarnationIn(h.img), "sent")
	for _, c := range h.sent {
		key += fmt.Sprint(" ", c.Incarnation[0], c.Previous[0])
	}
	return key
}

func incarnationIn(img *image.Image) byte {
	if node, ok := img.Node(1); ok {
		return node.Incarnation[0]
	}
	return 0
}

// arrive delivers late registrations in one of the distinguishable orders.
func (h *history) arrive(choose func(int) int) {
	reached := []*image.Image{h.img}
	for i := 0; i < len(reached); i++ {
		for _, c := range h.sent {
			next, _, _ := controller.Run(reached[i], c, 0)
			if !slices.ContainsFunc(reached, func(img *image.Image) bool {
				return incarnationIn(img) == incarnationIn(next)
			}) {
				reached = append(reached, next)
			}
		}
	}
	if i := choose(len(reached)); i > 0 {
		h.img = reached[i]
		h.record("late arrivals make the image's %d", incarnationIn(h.img))
	}
}

// start simulates a start that can be killed at each step. opened is the image with which it opened the directory.
func (h *history) start(incarnation byte, opened *image.Image, choose func(int) int) error {
	kill := func(when string) error {
		if choose(2) == 0 {
			return nil
		}
		h.record("killed %s", when)
		return errKilled
	}
	h.record("start %d", incarnation)
	if err := checkDirectory("data", h.file, opened); err != nil {
		return err
	}
	h.arrive(choose)
	register := func(id Identity) error {
		cmd := id.registration(nil)
		h.sent = append(h.sent, cmd)
		if err := kill(fmt.Sprintf("after sending %d", id.Incarnation[0])); err != nil {
			return err
		}
		h.arrive(choose)
		next, _, result := controller.Run(h.img, cmd, 0)
		h.img = next
		err, _ := result.(error)
		return err
	}
	seen := []*image.Image{h.img, opened}[choose(2)] // a follower's image may be stale
	next, err := h.file.nextIncarnation(image.UUID{incarnation}, seen, register)
	if err != nil {
		return err
	}
	h.file = next
	if err := kill("after writing the file"); err != nil {
		return err
	}
	return register(next)
}

// explore calls run with every sequence of choices.
func explore(run func(choose func(int) int)) {
	var made, of []int
	for {
		at := 0
		run(func(n int) int {
			if at == len(made) {
				made, of = append(made, 0), append(of, n)
			}
			at++
			return made[at-1]
		})
		for len(made) > 0 && made[len(made)-1] == of[len(of)-1]-1 {
			made, of = made[:len(made)-1], of[:len(of)-1]
		}
		if len(made) == 0 {
			return
		}
		made[len(made)-1]++
	}
}

// histories returns all states reachable with up to the given number of starts, each possibly killed. It fails if a
// start rejects its own directory.
func histories(t *testing.T, starts byte) []*history {
	all := []*history{newHistory(t)}
	known := map[string]bool{}
	newest := all
	for incarnation := byte(1); incarnation <= starts; incarnation++ {
		var next []*history
		for _, before := range newest {
			explore(func(choose func(int) int) {
				h := before.clone()
				h.arrive(choose)
				if err := h.start(incarnation, h.img, choose); err != nil && !errors.Is(err, errKilled) {
					t.Fatalf("%s%v", h.trace, err)
				}
				if key := h.key(); !known[key] {
					known[key] = true
					next = append(next, h)
				}
			})
		}
		newest = next
		all = append(all, next...)
	}
	return all
}

// Consecutive starts are killed at every step, and their in-flight registrations arrive at every later step.
func TestKilledStartsKeepTheirDirectory(t *testing.T) {
	if n := len(histories(t, 4)); n < 50 {
		t.Errorf("only %d histories", n)
	}
}

// The directory is copied after each history. Once one copy has started, the other is rejected, whether it was opened
// before or after.
func TestCopiesAreRejected(t *testing.T) {
	never := func(int) int { return 0 }
	for _, before := range histories(t, 3) {
		first := before.clone()
		if err := first.start(100, first.img, never); err != nil {
			t.Fatalf("%s%v", first.trace, err)
		}
		for _, opened := range []*image.Image{before.img, first.img} {
			explore(func(choose func(int) int) {
				second := first.clone()
				second.file = before.file
				second.record("start of a copy")
				err := second.start(200, opened, choose)
				if !errors.Is(err, controller.ErrCopiedDirectory) && !errors.Is(err, errKilled) {
					t.Fatalf("%s%v", second.trace, err)
				}
			})
		}
	}
}
