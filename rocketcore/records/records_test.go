package records

import (
	"strconv"
	"strings"
	"testing"
)

func TestKindsAreComplete(t *testing.T) {
	for i, kind := range Kinds {
		if strings.Index(kind.Prefix, "/") != len(kind.Prefix)-1 {
			t.Errorf("%s does not end with its only slash", kind.Prefix)
		}
		if KindOf(kind.Prefix+"a/b") != i {
			t.Errorf("%s is declared twice", kind.Prefix)
		}
		if (kind.name != nil) != (kind.Scope == Slot) || (kind.attach != nil) != (kind.Scope == Partition) {
			t.Errorf("the functions of %s do not match its scope", kind.Prefix)
		}
	}
}

func TestSlotName(t *testing.T) {
	for _, c := range []struct {
		key, name string
		ok        bool
	}{
		{"kafka.group/a/b", "a/b", true},
		{"kafka.group", "", true},
		{"kafka.member/3/a/b/member", "a/b", true},
		{"kafka.member/4/abc", "", false},
		{"kafka.pending/7/a/b", "a/b", true},
		{"kafka.pending/7", "", false},
		{"rocketmq.closed/broker-a", "rocketmq.kv", true},
		{"rocketmq.locks/g", "", false},
		{"mqtt.retained/a", "", false},
		{"move/00/1/mqtt.session/a", "", false},
		{"undeclared.kind/a", "", false},
		{"", "", false},
	} {
		if name, ok := SlotName(c.key); name != c.name || ok != c.ok {
			t.Errorf("SlotName(%q) = %q, %t", c.key, name, ok)
		}
	}
}

// releasedSlotName is the rule by which earlier releases apply commands. It must not be edited.
func releasedSlotName(key string) (string, bool) {
	prefix, rest, _ := strings.Cut(key, "/")
	switch prefix {
	case "kafka.group", "kafka.transaction", "mqtt.session", "mqtt.subscriptions", "mqtt.progress":
		return rest, true
	case "kafka.pending", "rocketmq.locked": // a number precedes the name
		_, name, ok := strings.Cut(rest, "/")
		return name, ok
	case "kafka.member":
		length, names, _ := strings.Cut(rest, "/")
		if n, err := strconv.Atoi(length); err == nil && n >= 0 && n <= len(names) {
			return names[:n], true
		}
	case "rocketmq.kv", "rocketmq.closed":
		return "rocketmq.kv", true
	}
	return "", false
}

func checkReleasedRules(t *testing.T, key string) {
	name, ok := SlotName(key)
	if wantName, wantOK := releasedSlotName(key); name != wantName || ok != wantOK {
		t.Fatalf("SlotName(%q) = %q, %t, want %q, %t", key, name, ok, wantName, wantOK)
	}
	if got := PassesFreeze(key); got != strings.HasPrefix(key, "mirror.late/") {
		t.Fatalf("PassesFreeze(%q) = %t", key, got)
	}
}

// TestRulesMatchRelease combines every beginning of every prefix with all sequences of up to four tokens.
func TestRulesMatchRelease(t *testing.T) {
	prefixes := strings.Fields(`kafka.group/ kafka.transaction/ kafka.pending/ kafka.member/ mqtt.session/
		mqtt.subscriptions/ mqtt.progress/ rocketmq.locked/ rocketmq.kv/ rocketmq.closed/ mirror.late/ KAFKA.GROUP/`)
	for _, kind := range Kinds {
		prefixes = append(prefixes, kind.Prefix)
	}
	heads := map[string]bool{}
	for _, prefix := range prefixes {
		for n := range len(prefix) + 1 {
			heads[prefix[:n]] = true
		}
	}
	tokens := []string{"/", "0", "2", "-", "+", "a", "\xff", "99999999999999999999"}
	var extend func(key string, depth int)
	extend = func(key string, depth int) {
		checkReleasedRules(t, key)
		for i := 0; depth > 0 && i < len(tokens); i++ {
			extend(key+tokens[i], depth-1)
		}
	}
	for head := range heads {
		extend(head, 4)
	}
}
