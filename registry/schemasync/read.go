package schemasync

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/duolog/duolog/kraft/image"
)

// ParallelReads limits the concurrent requests of one read.
const ParallelReads = 8

// SubjectsOfTopic returns the subjects that serializers use for a topic by default.
func SubjectsOfTopic(topic string) []string { return []string{topic + "-key", topic + "-value"} }

// Ping checks the address and the credentials.
func (c *Client) Ping(ctx context.Context) error {
	return c.get(ctx, "/subjects?limit=1", new([]string))
}

// Read returns the content of the registry. previous, which may be nil, is an earlier result that saves requests.
// Confluent's API does not list the subjects that have only settings, so the caller names candidates.
func (c *Client) Read(ctx context.Context, previous *Snapshot, candidates []string) (*Snapshot, error) {
	previous = cmp.Or(previous, newSnapshot())
	if s, err := c.readEntries(ctx, previous); s != nil || err != nil {
		return s, err
	}
	r := reader{Client: c, previous: previous, result: newSnapshot()}
	subjects, err := r.readAllVersions(ctx)
	if err != nil {
		return nil, err
	}
	var contexts []string
	if err := c.get(ctx, "/contexts", &contexts); err != nil && !isRejection(err) && !isForbidden(err) {
		return nil, err
	}
	scopes := slices.Concat(subjects, candidates, []string{"", image.GlobalScope})
	for _, subject := range subjects {
		context, _ := image.SplitSubject(subject)
		contexts = append(contexts, context)
	}
	for _, context := range contexts {
		scopes = append(scopes, image.JoinSubject(context, ""))
	}
	if err := forEach(ctx, scopes, r.readSettings); err != nil {
		return nil, err
	}
	slices.Sort(r.result.Ignored)
	return r.result, nil
}

func isForbidden(err error) bool { return hasStatus(err, http.StatusForbidden) }

// readEntries returns nil for a registry without the route /sync.
func (c *Client) readEntries(ctx context.Context, previous *Snapshot) (*Snapshot, error) {
	var entries []Entry
	err := c.get(ctx, "/sync?state="+url.QueryEscape(previous.state), &entries)
	otherContent := errors.Is(err, errUnexpected) && !errors.Is(err, io.ErrUnexpectedEOF) // not merely cut off
	switch {
	case isClientError(err), hasStatus(err, http.StatusNotImplemented), otherContent:
		return nil, nil
	case err != nil || len(entries) == 0 || entries[0].State == "":
		return nil, err
	case entries[0].State == previous.state:
		return previous, nil
	}
	s := newSnapshot()
	s.state, s.writable = entries[0].State, entries[0].Writable
	for _, e := range entries[1:] {
		s.add(e)
	}
	return s, nil
}

// ReadSchema returns the subjects that have a schema, and those that they reference. It names the schema by its GUID,
// or else by its id and a subject that selects the context. The result is empty if the registry has no such schema.
func (c *Client) ReadSchema(ctx context.Context, guid string, id int32, subject string) (*Snapshot, error) {
	r := reader{Client: c, previous: newSnapshot(), result: newSnapshot()}
	r.result.partial = true
	if guid != "" {
		var ids []struct {
			Context string
			ID      int32
		}
		if err := c.get(ctx, "/schemas/guids/"+url.PathEscape(guid)+"/ids", &ids); len(ids) == 0 {
			return r.result, unlessNotFound(err)
		}
		id, subject = ids[0].ID, image.JoinSubject(ids[0].Context, "")
	}
	path, query := fmt.Sprint("/schemas/ids/", id), "?deleted=true&subject="+url.QueryEscape(subject)
	if err := c.get(ctx, path+query, nil); err != nil {
		return r.result, unlessNotFound(err)
	}
	var uses []struct{ Subject string }
	if err := unlessNotFound(c.get(ctx, path+"/versions"+query, &uses)); err != nil {
		return nil, err
	}
	if len(uses) == 0 { // older registries do not say
		_, err := r.readAllVersions(ctx)
		return r.result, err
	}
	var subjects []string
	for _, use := range uses {
		subjects = append(subjects, use.Subject)
	}
	return r.result, r.readVersions(ctx, subjects)
}

func unlessNotFound(err error) error {
	if isNotFound(err) {
		return nil
	}
	return err
}

// reader reads a registry through Confluent's API. The registry may change meanwhile.
type reader struct {
	*Client
	previous *Snapshot

	mu     sync.Mutex
	result *Snapshot
}

// forEach calls read once for each name.
func forEach(ctx context.Context, names []string, read func(context.Context, string) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(ParallelReads)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		group.Go(func() error {
			if err := read(ctx, name); err != nil {
				return fmt.Errorf("%s: %w", describeScope(name), err)
			}
			return nil
		})
	}
	return group.Wait()
}

// readAllVersions includes the soft-deleted versions, because old records have their ids.
func (r *reader) readAllVersions(ctx context.Context) (subjects []string, err error) {
	if err := r.get(ctx, "/subjects?deleted=true", &subjects); err != nil {
		return nil, err
	}
	if slices.Contains(subjects, "") {
		r.result.Ignored = append(r.result.Ignored, "the subject without a name")
		subjects = slices.DeleteFunc(subjects, func(subject string) bool { return subject == "" })
	}
	return subjects, r.readVersions(ctx, subjects)
}

// readVersions reads subjects, and then those that they reference.
func (r *reader) readVersions(ctx context.Context, subjects []string) error {
	seen := map[string]bool{"": true}
	for len(subjects) > 0 {
		for _, subject := range subjects {
			seen[subject] = true
		}
		if err := forEach(ctx, subjects, r.readSubject); err != nil {
			return err
		}
		subjects = nil
		for _, v := range r.result.versions {
			for _, ref := range v.References {
				if subject := v.keyOf(ref).name; !seen[subject] {
					subjects = append(subjects, subject)
				}
			}
		}
	}
	r.resolveLatest()
	return nil
}

// resolveLatest gives a number to the references that name the latest version of a subject.
func (r *reader) resolveLatest() {
	latest := map[string]int32{}
	for _, v := range r.result.versions {
		latest[v.Subject] = max(latest[v.Subject], v.Version)
	}
	for _, v := range r.result.versions {
		for i, ref := range v.References {
			if ref.Version < 0 {
				v.References[i].Version = latest[v.keyOf(ref).name]
			}
		}
	}
}

func (r *reader) readSubject(ctx context.Context, subject string) error {
	// In this order, a version that is registered in between is not taken for a deleted one.
	var all, live []int32
	if err := r.get(ctx, versionsPath(subject)+"?deleted=true", &all); err != nil {
		return unlessNotFound(err)
	}
	if err := unlessNotFound(r.get(ctx, versionsPath(subject), &live)); err != nil {
		return err
	}
	slices.Sort(all)
	slices.Sort(live)
	// A number is used again only after all higher ones are removed. So if a version is as before, the lower ones are.
	unchanged := false
	for _, number := range slices.Backward(all) {
		known := r.previous.versions[key{subject, number}]
		var v Version
		if known != nil && unchanged {
			v = *known
		} else if err := r.readVersion(ctx, subject, number, &v); isNotFound(err) {
			continue
		} else if err != nil {
			return err
		}
		if known != nil && known.ID == v.ID && known.Schema == v.Schema {
			unchanged = true
			v.References = known.References // keeps the number of a reference to the latest version
		}
		_, isLive := slices.BinarySearch(live, number)
		v.Deleted = !isLive
		r.mu.Lock()
		r.result.add(Entry{Version: &v})
		r.mu.Unlock()
	}
	return nil
}

func (r *reader) readVersion(ctx context.Context, subject string, number int32, v *Version) error {
	if err := r.get(ctx, versionPath(subject, number)+"?deleted=true", v); err != nil {
		return err
	}
	// The response is that of another subject if the name has become an alias, or is found in another context.
	if v.Subject != "" && v.Subject != subject {
		return &Error{Status: http.StatusNotFound}
	}
	metadata, metadataErr := CanonicalObject(v.Metadata)
	ruleSet, ruleSetErr := CanonicalObject(v.RuleSet)
	v.Metadata, v.RuleSet = json.RawMessage(metadata), json.RawMessage(ruleSet)
	v.Subject = subject
	v.Version = number
	v.Type = cmp.Or(v.Type, "AVRO")
	v.Origin = ""
	return cmp.Or(metadataErr, ruleSetErr)
}

func (r *reader) readSettings(ctx context.Context, scope string) error {
	members, query := map[string]json.RawMessage{}, ""
	if scope == "" {
		query = "?defaultToGlobal=true"
	}
	var ignored []string
	for _, resource := range []string{"/config", "/mode"} {
		err := r.get(ctx, scoped(resource, scope)+query, &members)
		exists := scope == "" || r.result.subjects[scope]
		unavailable := isRejection(err) || isForbidden(err) || hasStatus(err, http.StatusMethodNotAllowed)
		switch {
		case isForbidden(err) && exists:
			ignored = append(ignored, fmt.Sprintf("%s of %s, which the user may not read", resource[1:],
				describeScope(scope)))
		case err != nil && !unavailable:
			return err
		}
	}
	if level, ok := members[LevelInResponse]; ok {
		members[Level] = level
		delete(members, LevelInResponse)
	}
	settings := Settings{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if value, err := ParseSetting(name, members[name]); value != "" {
			settings[name] = value
		} else if err != nil && !IsUnset(members[name]) {
			ignored = append(ignored, fmt.Sprintf("setting %s of %s", name, describeScope(scope)))
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.add(Entry{Subject: scope, Settings: settings})
	r.result.Ignored = append(r.result.Ignored, ignored...)
	return nil
}
