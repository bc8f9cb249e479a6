package pairwise

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/duolog/duolog/internal/testing/bubble"
	"github.com/duolog/duolog/internal/testing/must"
)

var (
	matrixCells = flag.String("matrix.cells", "",
		"run the cells whose name, ACTION/CONSUMER/STATE, matches this regular expression, instead of a sample")
	matrixSeed  = flag.Uint64("matrix.seed", 1, "selects the sample, and each cell's kind of topic and timing")
	matrixTopic = flag.String("matrix.topic", "", "use this kind of topic instead of the seed's")
)

const (
	// cellsPerCluster cells run side by side on one cluster, whose timers would otherwise be most of a cell's cost.
	cellsPerCluster = 70
	// samplesPerAction is the number of consumers that the sample tests against each action.
	samplesPerAction = 2
)

// alwaysSampled are cells that have found a fault.
var alwaysSampled = []string{
	"add-partitions/classic/stopped", "add-partitions/mqtt-session/stopped", "add-partitions/share/running",
	"move/push/paused", "move/orderly/running", "move/broadcast/stopped", "describe/kip848/old-version",
	"describe/share/crashing", "pause/classic/stopped", "pause/mqtt-shared/running", "pause/pop/running",
	"pause/push/running", "reset/push/paused", "delete/mqtt-shared/running",
}

// TestMatrix tests each kind of consumer, in each state, against each action of an operator, on three nodes. A cell
// passes if the action has its effect or is rejected with the reason, and the consumer receives every message in the
// promised order.
func TestMatrix(t *testing.T) {
	cells := selectCells(t)
	var anonymous, authenticated []*cell
	for _, c := range cells {
		if c.action.authenticated {
			authenticated = append(authenticated, c)
		} else {
			anonymous = append(anonymous, c)
		}
	}
	for _, group := range [][]*cell{anonymous, authenticated} {
		for batch := range slices.Chunk(group, cellsPerCluster) {
			bubble.Test(t, func(t *testing.T) { runCells(t, batch) })
			for _, c := range batch {
				t.Run(c.name(), func(t *testing.T) { reportCell(t, c, batch) })
			}
		}
	}
}

func runCells(t *testing.T, cells []*cell) {
	bed := newTestbed(t, cells)
	var running sync.WaitGroup
	for _, c := range cells {
		running.Go(func() { c.run(bed) })
	}
	running.Wait()
}

func reportCell(t *testing.T, c *cell, batch []*cell) {
	t.Logf("%s topic\n%s", c.topicKind.name, strings.Join(c.events, "\n"))
	if c.failure == "" {
		return
	}
	command := fmt.Sprint("go test ./test/pairwise -run TestMatrix -matrix.seed ", *matrixSeed)
	if *matrixTopic != "" {
		command += " -matrix.topic " + *matrixTopic
	}
	t.Errorf("%s\nreproduce: %s -matrix.cells '^%s$'", c.failure, command, c.name())
	if len(batch) > 1 {
		t.Logf("with the other cells of its cluster: %s -matrix.cells '%s'", command, *matrixCells)
	}
}

// selectCells returns the cells that -matrix.cells selects, or a sample with each action and each kind of consumer.
func selectCells(t *testing.T) (selected []*cell) {
	pattern, err := regexp.Compile(*matrixCells)
	must.OK(t, err)
	known := slices.ContainsFunc(topicKinds, func(k topicKind) bool { return k.name == *matrixTopic })
	if *matrixTopic != "" && !known {
		t.Fatalf("-matrix.topic: unknown kind of topic %q", *matrixTopic)
	}
	random := rand.New(rand.NewPCG(*matrixSeed, 0))
	order := random.Perm(len(consumerKinds))
	for i := range actions {
		for j, k := range order {
			cells := cellsOf(&actions[i], &consumerKinds[k])
			sample := -1
			if len(cells) > 0 && (j+i*samplesPerAction)%len(order) < samplesPerAction {
				sample = random.IntN(len(cells))
			}
			for n, c := range cells {
				wanted := n == sample || slices.Contains(alwaysSampled, c.name())
				if *matrixCells != "" {
					wanted = pattern.MatchString(c.name())
				}
				if wanted {
					selected = append(selected, c)
				}
			}
		}
	}
	if len(selected) == 0 {
		t.Fatalf("no cell matches %q", *matrixCells)
	}
	return selected
}

// cellsOf returns a cell for each state of a consumer.
func cellsOf(a *action, kind *consumerKind) (cells []*cell) {
	if kind.lacks[a.name] != "" {
		return nil
	}
	for _, state := range consumerStates {
		if kind.lacks[string(state)] != "" {
			continue
		}
		c := &cell{action: a, kind: kind, state: state}
		// The name seeds the cell, so that it makes the same choices when it runs alone.
		c.random = rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, c.name(), *matrixSeed))))
		c.topicKind = chooseTopicKind(c.random, a)
		cells = append(cells, c)
	}
	return cells
}

// chooseTopicKind selects a plain topic for about half of the cells, because it permits the strictest checks.
func chooseTopicKind(random *rand.Rand, a *action) *topicKind {
	kind := &topicKinds[random.IntN(len(topicKinds))]
	if random.IntN(5) < 2 {
		kind = plainTopic
	}
	for i := range topicKinds {
		if topicKinds[i].name == *matrixTopic {
			kind = &topicKinds[i]
		}
	}
	if a.mirrored && !kind.mirrorable {
		return plainTopic
	}
	return kind
}
