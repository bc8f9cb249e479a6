package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
)

// Versus compares Apache Kafka, Apache RocketMQ and duolog.
func Versus(ctx context.Context, args []string) (err error) {
	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}
	names = append(names, "java", "queues", "limits", "profiles")
	var s settings
	f := s.flags("peers")
	f.StringVar(&s.cache, "cache", ".cache/conformance", "where Apache Kafka and Apache RocketMQ are installed")
	f.StringVar(&s.document, "document", "docs/benchmark-details.md",
		"the page in which each part replaces its section; empty: only print")
	f.DurationVar(&s.duration, "time", 3*time.Second, "how long each load lasts; a second needs up to 4 GB of disk")
	f.IntVar(&s.rounds, "rounds", 3, "number of rounds per load")
	f.StringVar(&s.only, "only", "", "only these parts, comma separated: "+strings.Join(names, ", "))
	f.StringVar(&s.pgo, "pgo", "", "output file for the merged profile, for profile-guided optimization")
	_ = f.Parse(args) // exits on error
	if !slices.ContainsFunc(names, s.wants) {
		return fmt.Errorf("-only %s: the parts are %s", s.only, strings.Join(names, ", "))
	}
	if s.installed, err = clients.Install(ctx, clients.Servers, s.cache, progress{}); err != nil {
		return err
	}
	if s.dir, err = os.MkdirTemp(s.dir, "duolog-versus-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.dir)) }()
	for _, name := range names {
		if !s.wants(name) {
			continue
		}
		text, err := s.section(ctx, name)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := s.publish(name, text); err != nil {
			return err
		}
	}
	return nil
}

// section measures one part and returns its text.
func (s settings) section(ctx context.Context, name string) (string, error) {
	switch name {
	case "java":
		return s.javaPrograms(ctx)
	case "queues":
		c, err := s.manyQueues(ctx)
		return c.markdown(), err
	case "limits":
		return s.bareLimits()
	case "profiles":
		return s.profiles(ctx)
	}
	t, err := s.compare(ctx, parts[slices.IndexFunc(parts, func(p part) bool { return p.name == name })])
	if err != nil {
		return "", err
	}
	return t.markdown(), nil
}
