package conformance

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quixCount counts records per key with Quix Streams. The second run has no local state and restores it from the
// changelog.
func quixCount(s *stage) {
	topic := s.newTopic("words", 1)
	group := s.own("group")
	for run, step := range []struct {
		words  string
		counts findings
	}{
		{"tea milk tea tea sugar", findings{"milk": "1", "sugar": "1", "tea": "3"}},
		{"milk tea lemon", findings{"lemon": "1", "milk": "2", "tea": "4"}},
	} {
		words := strings.Fields(step.words)
		records := make([]*kgo.Record, len(words))
		for i, word := range words {
			records[i] = &kgo.Record{Topic: topic, Key: []byte(word), Value: []byte("one more")}
		}
		s.write(s.runner.kafka, records...)
		r := s.must("", s.runner.installed.Quix, s.runner.programs.python, s.runner.kafka, group, topic,
			filepath.Join(s.dir, fmt.Sprint("state-", run)),
			fmt.Sprint(len(words)))
		s.equal(fmt.Sprint("counts of run ", run+1), s.found(r), step.counts)
	}
	topics, err := s.admin().ListTopics(s.ctx)
	s.check(err, "list topics")
	for _, name := range topics.Names() {
		if strings.HasPrefix(name, "changelog__"+group) {
			s.compacted(name)
			return
		}
	}
	s.fatal("expected a topic changelog__%s…, got %v", group, topics.Names())
}
