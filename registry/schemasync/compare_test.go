package schemasync

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

func version(subject string, number, id int32, schema string) Version {
	return Version{Subject: subject, Version: number, ID: id, Type: "AVRO", Schema: schema}
}

func (v Version) from(origin string) Version {
	v.Origin = origin
	return v
}

func (v Version) softDeleted() Version {
	v.Deleted = true
	return v
}

func (v Version) using(subject string) Version {
	v.References = []Reference{{Name: subject, Subject: subject, Version: 1}}
	return v
}

func snapshot(writable bool, versions ...Version) *Snapshot {
	s := newSnapshot()
	s.writable = writable
	for _, v := range versions {
		s.add(Entry{Version: &v})
	}
	return s
}

// describe lists differences by their changes, or else by their kinds.
func describe(differences []Difference) string {
	var all []string
	for _, d := range differences {
		step := map[Kind]string{Conflict: "conflict", Extra: "extra", adoption: "adopt"}[d.Kind]
		switch {
		case step != "":
		case d.Change.Put != nil:
			step = "put"
		case d.Change.Delete > 0:
			step = "delete"
		case d.Change.Remove > 0:
			step = "remove"
		default:
			step = "set " + d.Change.Settings.String()
		}
		all = append(all, strings.TrimSpace(step+" "+d.Subject))
	}
	return strings.Join(all, "; ")
}

func TestCompareVersions(t *testing.T) {
	type versions = []Version
	a, z := version("a", 1, 1, `"int"`), version("z", 1, 2, `"long"`)
	for _, c := range []struct {
		name           string
		source, target versions
		confluent      bool
		want           string
	}{
		{"equal", versions{a}, versions{a.from("old")}, false, ""},
		{"formatted differently", versions{version("a", 1, 1, `{"type":"int"}`)}, versions{a.from("old")}, false, ""},
		{"origin not recorded", versions{a}, versions{a}, false, "adopt a"},
		{"referenced first", versions{a.using("z"), z}, nil, false, "put z; put a"},
		{"referrers removed first", nil, versions{a.using("z").from("old"), z.from("old")}, false,
			"remove a; remove z"},
		{"registered at the target", nil, versions{a, z.from("other")}, false, "extra z; extra a"},
		{"number used again", versions{version("a", 1, 3, `"long"`)}, versions{a.from("old")}, false,
			"remove a; put a"},
		{"another id", versions{version("a", 1, 3, `"int"`)}, versions{a}, false, "conflict a"},
		{"id in use", versions{a}, versions{version("b", 1, 1, `"long"`)}, false, "extra b; conflict a"},
		{"id of another context", versions{a}, versions{version(":.eu:b", 1, 1, `"long"`)}, false,
			"extra :.eu:b; put a"},
		{"soft-deleted", versions{a.softDeleted()}, versions{a.from("old")}, false, "put a"},
		{"soft-deleted, through import mode", versions{a.using("z").softDeleted(), z.softDeleted()}, nil, true,
			"put z; put a; delete a; delete z"},
		{"no removal through import mode", nil, versions{a.from("old")}, true, "extra a"},
	} {
		got := compare(snapshot(true, c.source...), snapshot(!c.confluent, c.target...), "old")
		if describe(got) != c.want {
			t.Errorf("%s: got %q, want %q", c.name, describe(got), c.want)
		}
	}
}

func TestEmptySourceDoesNotEraseTheCopy(t *testing.T) {
	for count, want := range map[int32]Kind{maxTotalLoss: Pending, maxTotalLoss + 1: Conflict} {
		var copied []Version
		for n := range count {
			copied = append(copied, version("a", n+1, n+1, `"int"`).from("old"))
		}
		if got := Compare(snapshot(true), snapshot(true, copied...), "old"); got[0].Kind != want {
			t.Errorf("%d versions: got %s", count, describe(got))
		}
	}
}

func TestPartialSnapshotRemovesNothing(t *testing.T) {
	copied, used := version("a", 1, 1, `"int"`).from("old"), version("z", 1, 2, `"long"`).from("old")
	partial := snapshot(true, copied, used, version("b", 1, 3, `"z"`).using("z")).Except("old")
	if got := describe(Compare(partial, snapshot(true, copied), "old")); got != "put z; put b" {
		t.Errorf("got %q", got)
	}
}

func TestCompareSettings(t *testing.T) {
	full := Settings{Level: "FULL"}
	for _, c := range []struct {
		scope          string
		source, target Settings
		want           string
	}{
		{"a", full, nil, "set compatibility=FULL a"},
		{"a", full, Settings{Level: "FULL", Origin: "old"}, ""},
		{"a", full, full, "adopt a"},
		{"a", nil, Settings{Level: "FULL", Origin: "old"}, "set none a"},
		{"a", nil, full, "extra a"},
		{"a", full, Settings{Level: "NONE", Normalize: "true"}, "set compatibility=FULL, normalize=true a"},
		{"a", Settings{Mode: "READONLY"}, nil, "set mode=READONLY a"},
		{"", Settings{Mode: "READONLY"}, nil, ""},
	} {
		source, target := snapshot(true), snapshot(true)
		source.add(Entry{Subject: c.scope, Settings: c.source})
		target.add(Entry{Subject: c.scope, Settings: c.target})
		if got := describe(compare(source, target, "old")); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestParseSetting(t *testing.T) {
	for _, c := range []struct{ name, raw, want, err string }{
		{Level, `"full"`, "FULL", ""},
		{Level, `null`, "", ""},
		{Level, `"sideways"`, "", "must be one of NONE"},
		{Alias, `1`, "", "must be a string"},
		{Alias, `"` + strings.Repeat("x", image.MaxConfigBytes+1) + `"`, "", "exceeds"},
		{Normalize, `"true"`, "true", ""},
		{Normalize, `"yes"`, "", "must be true or false"},
		{DefaultMetadata, `{"tags":{},"properties":{"b":"1","a":null},"sensitive":[]}`, `{"properties":{"b":"1"}}`, ""},
		{DefaultRuleSet, `{"domainRules":[{"name":null}],"x":null}`, `{"domainRules":[{}]}`, ""},
		{DefaultRuleSet, `[]`, "", "must be a JSON object"},
		{"colour", `"red"`, "", ErrUnknownSetting.Error()},
	} {
		got, err := ParseSetting(c.name, json.RawMessage(c.raw))
		if got != c.want || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s=%.40s: got %q and %v", c.name, c.raw, got, err)
		}
		if again, err := ParseSetting(c.name, Settings{c.name: got}.JSON(c.name)); again != got || err != nil {
			t.Errorf("%s=%s is read back as %q and %v", c.name, got, again, err)
		}
	}
}
