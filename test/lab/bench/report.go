package bench

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/test/harness/clients"
)

// A table holds the results of a part.
type table struct {
	part
	idle []int64        // resident bytes before the first load, by server
	runs [][][]measured // by load, server and round
}

// slowest is the lowest rate of a load.
func (t *table) slowest(row int) float64 {
	ran := slices.DeleteFunc(medians(t.runs[row]), func(m measured) bool { return m.Description == "" })
	return slices.MinFunc(ran, func(a, b measured) int { return cmp.Compare(a.PerSecond, b.PerSecond) }).PerSecond
}

// paced reports whether the rate was fixed, so that latency is the result.
func (m *measured) paced() bool { return m.Description == "latency" || m.Description == "delay" }

// score returns the value by which runs are compared.
func (m *measured) score() float64 {
	if m.paced() {
		return max(m.Latency.P99, .001)
	}
	return m.PerSecond
}

// medians picks each server's run with the median rate, or with the median p99 if the rate was fixed.
func medians(rows [][]measured) []measured {
	picked := make([]measured, len(rows))
	for i, runs := range rows {
		if len(runs) == 0 {
			continue
		}
		sorted := slices.SortedFunc(slices.Values(runs), func(a, b measured) int {
			return cmp.Compare(a.score(), b.score())
		})
		picked[i] = sorted[len(runs)/2]
	}
	return picked
}

// Each part's section of the page is delimited by two markers.
func beginMark(part string) string {
	return "<!-- " + part + ": written by make bench SUITE=peers -->\n"
}

const endMark = "<!-- end -->"

// publish prints a part's results and method, and writes both to the page.
func (s settings) publish(part, text string) error {
	text += fmt.Sprintf("\n`make bench SUITE=peers PEERSFLAGS='-only %s -rounds %d -time %v'` on %s, with %s.\n",
		part, s.rounds, s.duration, time.Now().Format("2006-01-02"), machine())
	fmt.Printf("\n%s%s\n\n", text, versions(s.binary))
	if s.document == "" {
		return nil
	}
	return replaceSection(s.document, beginMark(part), text)
}

// replaceSection replaces the text of a page between begin and the next endMark.
func replaceSection(document, begin, text string) error {
	page, err := os.ReadFile(document)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(page), begin)
	_, after, ok := strings.Cut(rest, endMark)
	if !ok {
		return fmt.Errorf("%s lacks the marker %q or its end", document, begin)
	}
	return os.WriteFile(document, []byte(before+begin+"\n"+text+"\n"+endMark+after), 0o644)
}

// markdown renders two tables: the ratios and the underlying measurements.
func (t *table) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "### %s\n\n", t.title)
	if t.method != "" {
		fmt.Fprintf(&b, "%s\n\n", t.method)
	}
	t.writeRatios(&b)
	b.WriteString("\n")
	t.writeMeasurements(&b)
	return b.String()
}

func (t *table) writeRatios(b *strings.Builder) {
	b.WriteString("| load |")
	for _, p := range t.pairs {
		fmt.Fprintf(b, " %s |", p.title)
	}
	fmt.Fprintf(b, "\n|---|%s\n", strings.Repeat("---|", len(t.pairs)))
	for i, l := range t.loads {
		fmt.Fprintf(b, "| %s |", l.name)
		for _, p := range t.pairs {
			fmt.Fprintf(b, " %s |", against(t.runs[i][p.own], t.runs[i][p.other]))
		}
		b.WriteString("\n")
	}
}

func (t *table) writeMeasurements(b *strings.Builder) {
	b.WriteString("| load and client arguments |")
	for _, v := range t.servers {
		fmt.Fprintf(b, " %s |", v.name)
	}
	fmt.Fprintf(b, " client limit |\n|---|---|%s\n", strings.Repeat("---|", len(t.servers)))
	most := make([]int64, len(t.servers))
	for i, l := range t.loads {
		client := strings.Join(l.args, " ")
		if l.tool != nil {
			client = l.tool.name
		}
		fmt.Fprintf(b, "| %s: `%s` |", l.name, client)
		typical := medians(t.runs[i])
		for j, m := range typical {
			fmt.Fprintf(b, " %s |", m.cell())
			for _, run := range t.runs[i][j] {
				most[j] = max(most[j], run.rss)
			}
		}
		fmt.Fprintf(b, " %s |\n", typical[t.pairs[0].own].clientLimit())
	}
	b.WriteString("| resident memory: idle, maximum after a run |")
	for j := range t.servers {
		fmt.Fprintf(b, " %d, %d MiB |", t.idle[j]>>20, most[j]>>20)
	}
	b.WriteString(" – |\n")
}

// against compares two servers round by round: the median ratio, its range, and the median ratio of the CPU for a
// record.
func against(own, other []measured) string {
	if len(own) == 0 {
		return "–"
	}
	var stats, cpus []float64
	for i := range own {
		stats = append(stats, own[i].score()/other[i].score())
		cpus = append(cpus, own[i].cpuPerMillion()/max(other[i].cpuPerMillion(), 1e-9))
	}
	text := fmt.Sprintf("**%.2f ×** (%.2f to %.2f), CPU %.2f ×", median(stats), slices.Min(stats), slices.Max(stats),
		median(cpus))
	if own[0].paced() {
		return "p99 " + text
	}
	return text
}

// cell formats one server's result: rate or latency, and CPU time per record.
func (m *measured) cell() string {
	if m.Description == "" {
		return "–"
	}
	if n := float64(m.Transactions); n > 0 {
		return fmt.Sprintf("%s transactions/s, %.2f ms; p99 of a commit %.1f ms", short(n/m.Seconds),
			1000*m.cpu.Seconds()/n, m.Latency.P99)
	}
	text := fmt.Sprintf("%s/s, %.2f µs", short(m.PerSecond), m.cpuPerMillion())
	if m.paced() {
		text = fmt.Sprintf("p50 %.1f, p99 %.1f ms at %s", m.Latency.P50, m.Latency.P99, text)
	}
	if m.Rejected > 0 {
		text += fmt.Sprintf(", %d sends rejected as busy", m.Rejected)
	}
	return text
}

// clientLimit is the rate at which the generator alone would use all its CPUs. No server can be faster on this machine.
func (m *measured) clientLimit() string {
	if m.paced() {
		return "–"
	}
	cpus := runtime.NumCPU()
	if m.pinned {
		cpus = 1
	}
	return short(float64(cmp.Or(m.Transactions, m.Records))*float64(cpus)/m.clientCPU.Seconds()) + "/s"
}

// short formats a rate with a k or M suffix.
func short(n float64) string {
	switch {
	case n >= 1e6:
		return fmt.Sprintf("%.2f M", n/1e6)
	case n >= 1e4:
		return fmt.Sprintf("%.0f k", n/1e3)
	case n >= 1e3:
		return fmt.Sprintf("%.1f k", n/1e3)
	}
	return fmt.Sprintf("%.0f", n)
}

func (c *queuesResult) markdown() string {
	var b strings.Builder
	b.WriteString("### Many queues on one node\n\n| load | duolog | vs. 10 queues | null broker | vs. 10 queues " +
		"|\n|---|---|---|---|---|\n")
	for _, l := range []struct {
		name string
		runs [][][]measured
	}{{"produce 1000 B, 64 in a batch, 1 MiB in a request", c.loads}, {"raw: 4 in a batch, 10 batches in a request",
		c.raw}} {
		for i, count := range queueCounts {
			fmt.Fprintf(&b, "| %s, over %d queues |", l.name, count)
			for _, runs := range l.runs {
				ratio := "–"
				if i > 0 {
					ratio = against(runs[i], runs[0])
				}
				fmt.Fprintf(&b, " %s | %s |", medians(runs)[i].cell(), ratio)
			}
			b.WriteString("\n")
		}
	}
	b.WriteString("\n| with all of these queues | duolog |\n|---|---|\n")
	fmt.Fprintf(&b, "| CPU of the idle node | %.1f %% of a core |\n", 100*c.idle)
	fmt.Fprintf(&b, "| restart | %d ms, %d MiB |\n", c.restart.Milliseconds(), c.rss>>20)
	return b.String()
}

// machine describes the hardware.
func machine() string {
	model, memory := "an unknown processor", ""
	if text, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(text)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				model = strings.TrimSpace(value)
				break
			}
		}
	}
	if total, err := memoryInfo("MemTotal"); err == nil {
		memory = fmt.Sprintf(", %d GiB of memory", (total+1<<29)>>30)
	}
	return fmt.Sprintf("%d CPUs (%s)%s for clients and servers", runtime.NumCPU(), model, memory)
}

// versions describes the compared versions. The Apache versions come from their installation recipes.
func versions(binary string) string {
	return fmt.Sprintf("%s, Apache Kafka %s and RocketMQ %s with their defaults and 1 GiB of heap",
		ownVersion(binary), clients.Version("kafka"), clients.Version("rocketmq"))
}

func ownVersion(binary string) string {
	own, err := exec.Command(binary, "version").Output()
	if err != nil {
		own = []byte(ours)
	}
	return fmt.Sprintf("%s (fsync before every response), %s", strings.TrimSpace(string(own)), runtime.Version())
}
