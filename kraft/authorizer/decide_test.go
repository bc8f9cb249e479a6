package authorizer

import (
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

// plain is a reference evaluator that checks every rule, as documented.
func plain(rules []image.ACL, s *Settings, c Client, o image.Operation, t image.ResourceType, name string) bool {
	implied := map[image.Operation][]image.Operation{
		image.DescribeOp:      {image.Read, image.Write, image.Delete, image.Alter},
		image.DescribeConfigs: {image.AlterConfigs},
	}
	for _, super := range s.SuperUsers {
		if super == c.Principal {
			return true
		}
	}
	about, allowed := false, false
	for _, r := range rules {
		fits := r.Name == name && r.Match == image.Literal || r.Name == "*" && r.Match == image.Literal ||
			r.Match == image.Prefixed && strings.HasPrefix(name, r.Name)
		if r.Type != t || !fits {
			continue
		}
		about = true
		if r.Principal != c.Principal && r.Principal != "User:*" || r.Host != "*" && r.Host != c.Address.String() {
			continue
		}
		same := r.Operation == o || r.Operation == image.All
		if r.Permission == image.Deny && same {
			return false
		}
		for _, more := range implied[o] {
			same = same || r.Operation == more
		}
		allowed = allowed || r.Permission == image.Allow && same
	}
	return allowed || !about && s.AllowWithoutRules
}

// names returns all words of up to four letters. Rules use only the first two letters, so that there is always a name
// that no rule matches.
func names() (all []string) {
	last := []string{""}
	for range 4 {
		var next []string
		for _, n := range last {
			next = append(next, n+"a", n+"b", n+"z")
		}
		all, last = append(all, next...), next
	}
	return all
}

// TestAgainstPlainEvaluator compares decisions on random rules with the reference evaluator.
func TestAgainstPlainEvaluator(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	pick := func(words ...string) string { return words[rng.IntN(len(words))] }
	universe := names()
	outcomes := map[bool]int{}
	for range 300 {
		var acls []image.ACL
		img := new(image.Image)
		for range rng.IntN(12) {
			a := image.ACL{
				Pattern: image.Pattern{
					Type: image.ResourceType(2 + rng.IntN(2)), Match: image.PatternType(3 + rng.IntN(2)),
					Name: pick("a", "b", "ab", "aba", "bb"),
				},
				Rule: image.Rule{Principal: pick("User:alice", "User:bob", "User:*"), Host: pick("*", "*", "10.0.0.1"),
					Operation: image.Operation(2 + rng.IntN(10)), Permission: image.Permission(2 + rng.IntN(2))},
			}
			if rng.IntN(6) == 0 {
				a.Match, a.Name = image.Literal, "*"
			}
			acls = append(acls, a)
			next := &image.Rules{Pattern: a.Pattern, Rules: []image.Rule{a.Rule}}
			if have, ok := img.Rules(a.Pattern); ok {
				next.Rules = append(next.Rules, have.Rules...)
			}
			var err error
			if img, err = img.Apply(next); err != nil {
				t.Fatal(err)
			}
		}
		s := &Settings{On: true, SuperUsers: []string{"User:root"}, AllowWithoutRules: rng.IntN(4) == 0}
		c := Client{
			Principal: pick("User:alice", "User:bob", "User:carol", "User:root"),
			Address:   netip.MustParseAddr(pick("10.0.0.1", "10.0.0.2")),
		}
		for range 60 {
			o, kind, name := image.Operation(3+rng.IntN(9)), image.ResourceType(2+rng.IntN(2)),
				universe[rng.IntN(len(universe))]
			want := plain(acls, s, c, o, kind, name)
			outcomes[want]++
			if got := s.Decide(img, c, o, kind, name); got.Allowed != want {
				t.Fatalf("%+v %v %v %q by %v: %+v, want %v", c, o, kind, name, acls, got, want)
			}
		}
		some := false
		for _, name := range universe {
			some = some || plain(acls, s, c, image.Write, image.TopicResource, name)
		}
		if got := s.DecideAny(img, c, image.Write, image.TopicResource); got.Allowed != some {
			t.Fatalf("%+v writes to some topic by %v: %+v, want %v", c, acls, got, some)
		}
	}
	if outcomes[true] < 1000 || outcomes[false] < 1000 {
		t.Errorf("the rules are one-sided: %v", outcomes)
	}
}

func TestHostAddressNotations(t *testing.T) {
	s := &Settings{On: true}
	for host, address := range map[string]string{
		"0:0:0:0:0:0:0:1": "::1", "::1": "::1", "10.0.0.1": "::ffff:10.0.0.1", "fe80::1": "fe80::1%eth0",
		"10.0.0.0/16": "10.0.255.3", "10.0.0.7/24": "::ffff:10.0.0.9", "::ffff:10.0.0.0/112": "10.0.3.3",
		"2001:db8::/32": "2001:db8:1::5",
	} {
		img, err := new(image.Image).
			Apply(&image.Rules{Pattern: image.Pattern{Type: image.TopicResource, Match: image.Literal, Name: "t"},
				Rules: []image.Rule{{Principal: "User:a", Host: host, Operation: image.Read, Permission: image.Allow}}})
		if err != nil {
			t.Fatal(err)
		}
		if d := s.Decide(img, Client{Principal: "User:a", Address: netip.MustParseAddr(address)}, image.Read,
			image.TopicResource, "t"); !d.Allowed {
			t.Errorf("a rule for %s does not hold for %s: %v", host, address, d)
		}
		if d := s.Decide(img, Client{Principal: "User:a", Address: netip.MustParseAddr("10.9.9.9")}, image.Read,
			image.TopicResource, "t"); d.Allowed {
			t.Errorf("a rule for %s holds for 10.9.9.9", host)
		}
	}
}

func TestOperations(t *testing.T) {
	img, err := new(image.Image).
		Apply(&image.Rules{Pattern: image.Pattern{Type: image.TopicResource, Match: image.Literal, Name: "t"},
			Rules: []image.Rule{{Principal: "User:a", Host: "*", Operation: image.Read, Permission: image.Allow}}})
	if err != nil {
		t.Fatal(err)
	}
	s := &Settings{On: true}
	if bits := s.Operations(img, Client{Principal: "User:a"}, image.TopicResource,
		"t"); bits != 1<<image.Read|1<<image.DescribeOp {
		t.Errorf("%b", bits)
	}
	if bits := (&Settings{}).Operations(img, Client{}, image.ClusterResource,
		image.ClusterName); bits != 1<<5|1<<7|1<<8|1<<9|1<<10|1<<11|1<<12 {
		t.Errorf("%b", bits)
	}
}
