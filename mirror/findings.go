package mirror

import (
	"context"
	"fmt"
	"strings"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/rocketcore/message"
)

// checks run in every round that has reached the source, in this order.
var checks = []func(*manager, context.Context, *comparison){}

// comparison holds both sides of a mirror as of one round, and collects their differences.
type comparison struct {
	img      *image.Image
	mirror   *image.Mirror
	catalog  *source.Catalog
	progress map[message.Queue]*progress
	// switching is set if the round switches the promoting topics, unless a check adds a finding about them.
	switching bool

	findings []mirrorapi.Finding
}

// add records a finding. Its Evidence may be any text. Without a Command, it gets the one that accepts it.
func (c *comparison) add(f mirrorapi.Finding) {
	if f.Command == "" {
		f.Command = c.command("accept", f.Name)
	}
	if f.Evidence != "" {
		f.Evidence = fmt.Sprintf("%016x", hashOf("%s", f.Evidence))
	}
	f.Text = text.Message(f.Text)
	c.findings = append(c.findings, f)
}

// follows reports whether a topic is compared with its source.
func (c *comparison) follows(t *image.MirrorTopic) bool {
	_, exists := c.img.TopicByID(t.TopicID)
	return exists && !t.Detached
}

// command returns a command line of duolog mirror for this mirror.
func (c *comparison) command(action string, args ...string) string {
	return commandLine([]string{"mirror", action}, c.mirror.Name, args...)
}

// commandLine returns a duolog command that a POSIX shell runs as it is. args are operands, followed by flags.
func commandLine(verbs []string, subject string, args ...string) string {
	words := append([]string{subject}, args...)
	if strings.HasPrefix(subject, "-") { // it must not be taken for a flag
		operands := 1
		for operands < len(words) && !strings.HasPrefix(words[operands], "--") {
			operands++
		}
		words = append(append(words[operands:len(words):len(words)], "--"), words[:operands]...)
	}
	for i, word := range words {
		if word == "" || strings.Trim(word, shellSafe) != "" {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return "duolog " + strings.Join(verbs, " ") + " " + strings.Join(words, " ")
}

const shellSafe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-%/:=+,"
