package mirror

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/rpc"
)

const (
	// verifyWait limits how long one request waits for a round, or compares records.
	verifyWait = 8 * time.Second
	// maxListed limits the findings and the skipped topics of one response.
	maxListed = 10_000
	// roundCursor starts the cursor of a verification that waits for a round.
	roundCursor = "round/"
)

// verifyRequest asks a manager for the results of a new round.
type verifyRequest struct {
	Name string `json:"name"`
	// Round is verifyResponse.Round of an earlier response that was not current, or 0.
	Round  uint64   `json:"round,omitempty"`
	Accept []string `json:"accept,omitempty"`
	Revoke []string `json:"revoke,omitempty"`
	Strict bool     `json:"strict,omitempty"` // each name in Accept must match a finding
}

type verifyResponse struct {
	Seen    observation              `json:"seen"`
	Skipped []mirrorapi.SkippedTopic `json:"skipped"`
	Round   uint64                   `json:"round"` // the first that began after the request
}

// current reports whether the results were gathered after the request.
func (r *verifyResponse) current() bool { return r.Seen.Round >= r.Round }

func (s *Service) serveVerify(ctx context.Context, _ rpc.Origin, r *verifyRequest) (out verifyResponse, err error) {
	s.current(ctx)
	g, err := s.managerOf(r.Name)
	if err != nil {
		return out, err
	}
	out.Round = g.awaitRound(ctx, r.Round)
	if len(r.Accept)+len(r.Revoke) > 0 {
		if err := g.accept(ctx, r); err != nil {
			return out, err
		}
	}
	out.Seen = g.observed()
	out.Skipped = out.Seen.skipped
	return out, nil
}

// awaitRound waits for a time until a round is complete, and returns its number. 0 starts a new one.
func (g *manager) awaitRound(ctx context.Context, round uint64) uint64 {
	ctx, cancel := context.WithTimeout(ctx, verifyWait)
	defer cancel()
	g.mu.Lock()
	if round == 0 || round > g.begun { // the number may be that of an earlier manager
		round = g.begun + 1
		g.requested = true
		select {
		case g.wake <- struct{}{}:
		default:
		}
	}
	for g.seen.Round < round && !g.stopped && ctx.Err() == nil {
		published := g.published
		g.mu.Unlock()
		select {
		case <-published:
		case <-ctx.Done():
		}
		g.mu.Lock()
	}
	g.mu.Unlock()
	return round
}

// acceptances returns the evidence of each accepted finding.
func (g *manager) acceptances() map[string]string {
	all := g.memory.acceptances()
	if m, ok := g.Image().Mirror(g.name); ok {
		all = append(all, m.Accepted...)
	}
	evidence := make(map[string]string, len(all))
	for _, a := range all {
		evidence[a.Finding] = a.Evidence
	}
	return evidence
}

// markAccepted returns a copy of findings in which Accepted is up to date.
func markAccepted(findings []mirrorapi.Finding, acceptances map[string]string) []mirrorapi.Finding {
	findings = slices.Clone(findings)
	for i := range findings {
		f := &findings[i]
		evidence, accepted := acceptances[f.Name]
		f.Accepted = accepted && evidence == f.Evidence && !f.Required
	}
	return findings
}

// accept stores the acceptance of findings as they are now, or revokes it.
func (g *manager) accept(ctx context.Context, r *verifyRequest) error {
	m, err := find(g.Image(), g.name)
	if err != nil {
		return err
	}
	cmd := &controller.AmendMirror{Mirror: controller.RefOf(m)}
	if cmd.Accept, err = selectFindings(g.observed().Findings, r.Accept, r.Strict); err != nil {
		return err
	}
	for _, given := range r.Revoke {
		before := len(cmd.Revoke)
		for name := range g.acceptances() {
			if mirrorapi.MatchesFinding(given, name) {
				cmd.Revoke = append(cmd.Revoke, name)
			}
		}
		if len(cmd.Revoke) == before {
			return fault.New(fault.NotFound, "mirror %q has no accepted finding %q", m.Name, fault.Clip(given))
		}
	}
	if len(cmd.Accept)+len(cmd.Revoke) == 0 {
		return nil
	}
	if err := g.amend(ctx, cmd); err != nil {
		return err
	}
	for _, a := range cmd.Accept {
		g.Log.Info("mirror finding accepted", "mirror", m.Name, "finding", a.Finding)
	}
	return nil
}

// selectFindings returns the acceptances of the findings that operators have named. Unless strict, it ignores the names
// that match none, so that a script can name findings that may or may not occur.
func selectFindings(
	findings []mirrorapi.Finding, names []string, strict bool,
) (selected []image.MirrorAcceptance, _ error) {
	for _, given := range names {
		before := len(selected)
		for _, f := range findings {
			switch {
			case !mirrorapi.MatchesFinding(given, f.Name):
			case !f.Required:
				selected = append(selected, image.MirrorAcceptance{Finding: f.Name, Evidence: f.Evidence})
			case given == f.Name:
				return nil, fault.New(fault.Illegal, "the finding cannot be accepted: %v", f)
			}
		}
		if strict && len(selected) == before {
			return nil, fault.New(fault.NotFound, "there is no finding %q to accept", fault.Clip(given))
		}
	}
	return selected, nil
}

// amend stores the decisions of a manager.
func (g *manager) amend(ctx context.Context, cmd *controller.AmendMirror) error {
	if !controller.Verifies(g.Image()) {
		g.memory.apply(cmd)
		return nil
	}
	return g.propose(ctx, cmd)
}

// compare asks a mirror's manager for a new round, and waits briefly for a manager that is starting.
func (s *Service) compare(ctx context.Context, r *verifyRequest) (verifyResponse, error) {
	for began := time.Now(); ; {
		limited, cancel := context.WithTimeout(ctx, verifyWait+3*rpc.Timeout)
		response, err := s.verifyCalls.Call(limited, firstShard(s.Image()), r)
		cancel()
		switch kind := fault.KindOf(err); {
		case err == nil, kind == fault.Illegal, kind == fault.NotFound && len(r.Accept)+len(r.Revoke) > 0:
			return response, err
		case time.Since(began) > rpc.Timeout || !pause(ctx, completionInterval):
			return response, fault.New(fault.Unavailable, "mirror %q cannot be verified, because the node that "+
				"manages it is unavailable or runs an earlier release: %v", r.Name, err)
		}
	}
}

// Verify compares the selected topics of a mirror with the source. One call does a bounded part of the work; see
// mirrorapi.Verification.Next.
func (s *Service) Verify(ctx context.Context, name string, q *mirrorapi.Query) (*mirrorapi.Verification, error) {
	img := s.current(ctx)
	m, err := find(img, name)
	if err != nil {
		return nil, err
	}
	topics, err := selectTopics(img, m, &q.Selection)
	if err != nil {
		return nil, err
	}
	v := &mirrorapi.Verification{
		Findings: []mirrorapi.Finding{}, Skipped: []mirrorapi.SkippedTopic{}, Warnings: []string{},
	}
	if strings.HasPrefix(q.Verify.Cursor, recordsCursor) {
		return v, s.verifyRecords(ctx, img, m, topics, q.Verify.Cursor, v)
	}
	r := &verifyRequest{Name: name}
	if cursor := q.Verify.Cursor; cursor != "" {
		if r.Round, err = strconv.ParseUint(strings.TrimPrefix(cursor, roundCursor), 10, 64); err != nil {
			return nil, invalidCursor(cursor)
		}
	}
	response, err := s.compare(ctx, r)
	if err != nil {
		return nil, err
	}
	if !response.current() {
		v.Next = fmt.Sprint(roundCursor, response.Round)
		return v, nil
	}
	img = s.current(ctx) // the round may have added topics
	if topics, err = selectTopics(img, m, &q.Selection); err != nil {
		return nil, err
	}
	summarize(v, img, &response, topics, q.All())
	unreachable := slices.ContainsFunc(v.Findings, func(f mirrorapi.Finding) bool { return f.Name == sourceFinding })
	if q.Verify.Records && !unreachable {
		v.Next = recordsPosition{}.String()
	}
	return v, nil
}

func invalidCursor(cursor string) error {
	return invalid("%q is not the cursor of a verification", fault.Clip(cursor))
}

func summarize(v *mirrorapi.Verification, img *image.Image, r *verifyResponse, topics []*image.MirrorTopic, all bool) {
	var notes remarks
	for _, t := range topics {
		if _, exists := img.TopicByID(t.TopicID); !exists || t.Detached {
			continue
		}
		if hasReturned(img, t) {
			notes.warnf("topic %q has returned to the source, and is not compared", t.Name)
			continue
		}
		if isReversed(img, t) {
			notes.warnf("topic %q is compared only up to its promotion; for the copy back, see %s", t.Name,
				commandLine("mirror status", t.Mirror))
		}
		v.Topics++
		v.Partitions += len(t.Partitions)
	}
	v.Groups, v.Warnings = len(r.Seen.Groups), clipped(slices.Concat(r.Seen.Warnings, notes.warnings))
	findings := concerning(r.Seen.Findings, selector(topics, all))
	v.Findings = append(v.Findings, findings[:min(len(findings), maxListed)]...)
	if all {
		v.Skipped = append(v.Skipped, r.Skipped[:min(len(r.Skipped), maxListed)]...)
	}
	omitsSkipped := all && len(r.Skipped) > maxListed
	if len(findings) > maxListed || omitsSkipped {
		v.Warnings = append(v.Warnings, fmt.Sprintf("of %d findings and %d skipped topics, at most %d each are listed",
			len(findings), len(r.Skipped), maxListed))
	}
}

// selector returns a function that selects the given topics or, with all, any name.
func selector(topics []*image.MirrorTopic, all bool) func(string) bool {
	names := map[string]bool{}
	for _, t := range topics {
		names[t.Name] = true
	}
	return func(name string) bool { return all || names[name] }
}

// concerning returns the findings about the selected topics: first those that refuse a promotion, and last the
// accepted ones.
func concerning(findings []mirrorapi.Finding, selects func(string) bool) []mirrorapi.Finding {
	var lasting, temporary, accepted []mirrorapi.Finding
	for _, f := range findings {
		switch {
		case !f.Concerns(selects):
		case f.Accepted:
			accepted = append(accepted, f)
		case f.Temporary:
			temporary = append(temporary, f)
		default:
			lasting = append(lasting, f)
		}
	}
	return slices.Concat(lasting, temporary, accepted)
}

// open returns the findings about the selected topics that are not accepted.
func open(findings []mirrorapi.Finding, selects func(string) bool) []mirrorapi.Finding {
	return slices.DeleteFunc(concerning(findings, selects), func(f mirrorapi.Finding) bool { return f.Accepted })
}

// promotionScope selects the topics whose findings matter to the promotion of the given ones or, with all, of the whole
// mirror. Findings about topics that are already promoted do not hold up the others.
func promotionScope(img *image.Image, mirror string, topics []*image.MirrorTopic, all bool) func(string) bool {
	selects := selector(topics, all)
	return func(name string) bool {
		t, known := img.MirrorTopic(name)
		promoted := known && t.Mirror == mirror && hasEnded(t)
		return selects(name) && !promoted
	}
}

// rejection returns the error of an action that findings prevent, or nil if there are none.
func rejection(action string, m *image.Mirror, findings []mirrorapi.Finding) error {
	const maxShown = 3
	if len(findings) == 0 {
		return nil
	}
	var lines []string
	for _, f := range findings[:min(len(findings), maxShown)] {
		lines = append(lines, f.String())
	}
	if len(findings) > maxShown {
		lines = append(lines, fmt.Sprintf("and %d more: %s", len(findings)-maxShown,
			commandLine("mirror verify", m.Name)))
	}
	return fault.New(fault.Illegal, "%s is refused: %s", action, strings.Join(lines, "; "))
}
