package output

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

func Mebibytes(n float64) string {
	if n >= 10<<30 {
		return fmt.Sprintf("%.0f GiB", n/(1<<30))
	}
	return fmt.Sprintf("%.0f MiB", n/(1<<20))
}

func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// OrNone formats an offset, or a dash if it is negative.
func OrNone(offset int64) string {
	if offset < 0 {
		return "-"
	}
	return strconv.FormatInt(offset, 10)
}

func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// ValueOf returns *s, or a dash if s is nil.
func ValueOf(s *string) string {
	if s == nil {
		return "-"
	}
	return *s
}

func Timestamp(t time.Time) string { return t.Format("2006-01-02T15:04:05.000Z") }

func Numbers(list []int32) string {
	var texts []string
	for _, n := range slices.Sorted(slices.Values(list)) {
		texts = append(texts, strconv.Itoa(int(n)))
	}
	return strings.Join(texts, ",")
}

// NodeNames formats "node 1" or "nodes 1, 2 and 3"; conjunction precedes the last id.
func NodeNames(nodes []int32, conjunction string) string {
	switch len(nodes) {
	case 0:
		return "the missing nodes"
	case 1:
		return fmt.Sprintf("node %d", nodes[0])
	}
	last := len(nodes) - 1
	return fmt.Sprintf("nodes %s %s %d", strings.Join(strings.Split(Numbers(nodes[:last]), ","), ", "), conjunction,
		nodes[last])
}

// NodeList keeps the order, because the first node is the preferred leader.
func NodeList(nodes []image.NodeID) string {
	ids := make([]string, len(nodes))
	for i, id := range nodes {
		ids[i] = fmt.Sprint(id)
	}
	return strings.Join(ids, ",")
}

func PrintLabeled(w io.Writer, label string, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(w, "%s: %s\n", label, text.Escape(line))
	}
}

func PrintLines(w io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(w, text.Escape(line)); err != nil {
			return err
		}
	}
	return nil
}
