package bench

import "testing"

func TestParseToolReports(t *testing.T) {
	const (
		progress = "400000 records sent, 80000.0 records/sec (76.29 MB/sec), 9 ms avg latency, 310 ms max latency.\n"
		summary  = " records sent, 149000.5 records/sec (142.10 MB/sec), 5.21 ms avg latency, 310.00 ms max latency, " +
			"1 ms 50th, 30 ms 95th, 70 ms 99th, 90 ms 99.9th.\n"
		columns = "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, " +
			"rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n" +
			"2026-12-29 10:00:00:000, 2026-12-29 10:00:02:500, 953.6743, 381.4697, "
	)
	for _, c := range []struct {
		name   string
		tool   *tool
		output string
		rate   float64 // 0 for an error
	}{
		{"producer", javaProducer, progress + "1000000" + summary, 149000.5},
		{"producer without a summary", javaProducer, progress, 0},
		{"producer with failed sends", javaProducer, "999999" + summary, 0},
		{"consumer", javaConsumer, columns + "1000000, 400000.0000, 500, 2000, 476.8372, 500000.0000\n", 500000},
		{"consumer that timed out", javaConsumer, columns + "1200, 480.0000, 500, 2000, 0.5722, 600.0000\n", 0},
	} {
		var m measured
		if err := c.tool.parse(c.output, &m); (err != nil) != (c.rate == 0) || err == nil && m.PerSecond != c.rate {
			t.Errorf("%s: rate %v, error %v; want rate %v", c.name, m.PerSecond, err, c.rate)
		}
	}
}
