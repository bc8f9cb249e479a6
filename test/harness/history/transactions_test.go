package history

import (
	"strings"
	"testing"

	"github.com/duolog/duolog/internal/testing/must"
)

// sent has one open transaction each of a and b. c is a reader and z is the audit.
const sent = `
	a is transactional
	b is transactional
	c is transactional
	z is transactional
	a begin a.1
	a send a.1/1
	a ack a.1/1 t 0 0
	a send a.1/2
	a ack a.1/2 t 1 0
	b begin b.1
	b send b.1/1
	b ack b.1/1 t 0 1
`

// ended is sent with both transactions committed.
const ended = sent + `
	a try a.1 commit
	a done a.1 commit
	b try b.1 commit
	b done b.1 commit
`

// whole is the audit of ended.
const whole = `
	z found t 0 0 a.1/1
	z found t 0 1 b.1/1
	z found t 0 3 -
	z found t 1 0 a.1/2`

// TestTransactions checks that histories permitted by Kafka violate no rule.
func TestTransactions(t *testing.T) {
	for name, text := range map[string]string{
		"all are committed": ended + whole,
		"two are written in one order here and in another there": ended + `
			a begin a.2
			a send a.2/1
			a ack a.2/1 t 0 9
			a send a.2/2
			a ack a.2/2 t 1 8
			b begin b.2
			b send b.2/1
			b ack b.2/1 t 0 8
			b send b.2/2
			b ack b.2/2 t 1 9
			a try a.2 commit
			a done a.2 commit
			b try b.2 commit
			b done b.2 commit` + whole + `
			z found t 0 8 b.2/1
			z found t 0 9 a.2/1
			z found t 1 8 a.2/2
			z found t 1 9 b.2/2`,
		"a reader has one queue's part, and not yet the other's": ended +
			"c start t 0 0\nc start t 1 0\nc read t 0 0 a.1/1" + whole,
		"a reader goes on from anywhere": ended +
			"c start t 0 1\nc read t 0 1 b.1/1\nc start t 0 0\nc read t 0 0 a.1/1\nc read t 0 1 b.1/1" + whole,
		"one is aborted": sent +
			"a try a.1 abort\na done a.1 abort\nb try b.1 commit\nb done b.1 commit\nz found t 0 1 b.1/1",
		"one is given up": sent +
			"b try b.1 commit\nb done b.1 commit\nc start t 0 0\nc read t 0 1 b.1/1\nz found t 0 1 b.1/1",
		"an unacknowledged commit is present": sent + "a try a.1 commit\nb try b.1 commit" + whole,
		"an unacknowledged commit is absent":  sent + "a try a.1 commit\nb try b.1 commit",
		"an in-flight commit is read": sent +
			"a try a.1 commit\nc start t 0 0\nc read t 0 0 a.1/1\nb try b.1 commit\na done a.1 commit" + whole,
		"one reads another's": ended +
			"b begin b.2\nb start t 0 0\nb read t 0 0 a.1/1\nb try b.2 commit\nb done b.2 commit" + whole,
		"offsets of an unacknowledged commit": sent + `
			a commit g s 0 5
			a try a.1 commit
			b try b.1 commit
			a ask g s 0
			a told g s 0 5` + whole,
		"offsets went with a transaction that was given up": sent + `
			a commit g s 0 5
			b try b.1 commit
			a ask g s 0
			a told g s 0 -1
			a begin a.2
			z found t 0 1 b.1/1`,
	} {
		report, err := Check(Options{}, script(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !report.OK() {
			t.Errorf("%s: %v", name, report.Violations)
		}
	}
	report, err := Check(Options{}, script(sent+"a try a.1 abort\na done a.1 abort\nb try b.1 commit"))
	must.OK(t, err)
	var said strings.Builder
	must.OK(t, report.Print(&said))
	if !strings.Contains(said.String(),
		"2 transactions: 0 committed, 1 aborted, 1 without a response") {
		t.Errorf("the report says %s", &said)
	}
}

// badTransactions are checked by TestBadHistories.
var badTransactions = []badHistory{
	{
		"lost", ended + "z found t 0 0 a.1/1\nz found t 0 1 b.1/1",
		"a.1 was committed, and lacks number 2, which was acknowledged at t/1 offset 0",
	},
	{
		"lost", ended + strings.Replace(whole, "t 0 1 b", "t 0 2 b", 1),
		"b.1/1 was acknowledged at t/0 offset 1, and is at t/0 offset 2",
	},
	{"repeated", ended + whole + "\nz found t 1 1 a.1/2", "a.1/2 is there 2 times, at t/1 offset 0 and t/1 offset 1"},
	{"invented", ended + whole + "\nz found t 1 1 a.1/3", "a.1/3 was never sent, and is at t/1 offset 1"},
	{"invented", ended + whole + "\nz found t 1 1 x.1/1", "x.1/1 was never sent, and is at t/1 offset 1"},
	{
		"changed", ended + "c start t 0 0\nc read t 0 0 b.1/1" + whole,
		"z read a.1/1 at t/0 offset 0, where c had read b.1/1",
	},
	{
		"changed", ended + "c start t 0 7\nc read t 0 7 a.1/1" + whole,
		"c read a.1/1 at t/0 offset 7, and in the end it is not there",
	},
	{"damaged", ended + "c damaged t 0 0 a.1/1" + whole, "a.1/1 at t/0 offset 0"},
	{"order", "a is transactional\nz is transactional\na begin a.1\na send a.1/1\na send a.1/2\na try a.1 commit\nz " +
		"found t 0 0 a.1/2\nz found t 0 1 a.1/1",
		"a.1/1 at offset 1 of t/0 comes after a.1/2"},
	{"order", "a is transactional\nz is transactional\na begin a.1\na send a.1/1\na try a.1 commit\na begin a.2\na " +
		"send a.2/1\na try a.2 commit\n" +
		"z found t 0 0 a.2/1\nz found t 0 1 a.1/1", "a.1/1 at offset 1 of t/0 comes after a.2/1"},
	{
		"uncommitted", sent + "b try b.1 commit\na try a.1 abort\na done a.1 abort" + whole,
		"a.1 was aborted, and has number 1 at t/0 offset 0 and number 2 at t/1 offset 0",
	},
	{
		"uncommitted", sent + "b try b.1 commit" + whole,
		"a.1 never requested a commit, but has number 1 at t/0 offset 0 and number 2 at t/1 offset 0",
	},
	{"uncommitted", sent + "c start t 0 0\nc read t 0 0 a.1/1\na try a.1 commit\nb try b.1 commit" + whole,
		"c read a.1/1 at t/0 offset 0 before its transaction requested a commit"},
	{"uncommitted", sent + "a start t 0 0\na read t 0 0 a.1/1\na try a.1 commit\nb try b.1 commit" + whole,
		"a read a.1/1 at t/0 offset 0 before its transaction requested a commit"},
	{
		"partial", sent + "a try a.1 commit\nb try b.1 commit\nz found t 0 0 a.1/1",
		"a.1 has number 1 at t/0 offset 0, and lacks number 2, which was acknowledged at t/1 offset 0",
	},
	{"partial", sent + "a commit g s 0 5\na try a.1 commit\nb try b.1 commit\na ask g s 0\na told g s 0 -1" + whole,
		"the cluster has shown that a.1 was aborted, and it has number 1 at t/0 offset 0 and number 2 at t/1 offset 0"},
	{"partial", sent + "a commit g s 0 5\na try a.1 commit\na ask g s 0\na told g s 0 5",
		"a.1 has committed its offsets, and lacks number 1, which was acknowledged at t/0 offset 0 and number 2, " +
			"which was acknowledged at t/1 offset 0"},
	{"partial", sent + "a commit g s 0 5\na commit g s 1 6\na try a.1 commit\nb try b.1 commit\na ask g s 0\na told " +
		"g s 0 5\na ask g s 1\na told g s 1 -1" + whole,
		"a.1 has committed only a part of its offsets: group g is at -1 on s/1"},
	{
		"committed",
		sent + "a commit g s 0 5\na try a.1 abort\na done a.1 abort\na ask g s 0\na told g s 0 5\nb try b.1 commit",
		"group g was at 5 on s/0, but the highest commit was -1",
	},
	{
		"committed",
		ended + "a begin a.2\na commit g s 0 5\na try a.2 commit\na done a.2 commit\na ask g s 0\na told g s 0 -1" +
			whole, "group g was at -1 on s/0, after 5 had been committed",
	},
	{
		"passed", ended + "c start t 0 0\nc read t 0 1 b.1/1" + whole,
		"c went from offset 0 to 1 of t/0 and passed over a.1/1 at 0",
	},
	{
		"back", ended + "c start t 0 0\nc read t 0 0 a.1/1\nc read t 0 1 b.1/1\nc read t 0 0 a.1/1" + whole,
		"c read t/0 at 0, and had come to 2 before",
	},
	{"uncommitted", "a is transactional\nb is transactional\nz is transactional\na begin a.1\na send a.1/1\nb begin " +
		"b.1\nb send b.1/1\n" +
		"a start t 1 0\na read t 1 0 b.1/1\na try a.1 commit\nb start t 0 0\nb read t 0 0 a.1/1\nb try b.1 commit\nz " +
		"found t 0 0 a.1/1\nz found t 1 0 b.1/1",
		"a read b.1/1 at t/1 offset 0 before its transaction requested a commit"}, // each read the other's record
}
