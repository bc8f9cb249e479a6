package stalls

import (
	"strings"
	"testing"
	"time"
)

func TestVerdict(t *testing.T) {
	const sends = "sending 1000 p 0 0,sent 1010 p 0 0,sending 2000 p 0 1,sent 2010 p 0 1,"
	const inOrder = "received 1020 p 0 0 c,received 2020 p 0 1 c,"
	for name, tt := range map[string]struct{ events, want string }{
		"clean":       {sends + inOrder, ""},
		"repeated":    {sends + inOrder + "received 9000 p 0 0 c", ""},
		"no messages": {"", "p: 0 of 0 messages are missing"},
		"lost":        {sends + "received 2020 p 0 1 c", "c: 1 of 2 messages are missing"},
		"reordered":   {sends + "received 2020 p 0 1 c,received 2030 p 0 0 c", "c: 1 messages were overtaken"},
		"late":        {sends + "received 1020 p 0 0 c,received 7001 p 0 1 c", "waited 5.001s"},
		"stuck send":  {sends + inOrder + "sending 3000 p 0 2", "p: 1 of 3 messages are missing"},
		"exception":   {sends + inOrder + "failed 1500 p refused", "p: 1 exceptions, the first: refused"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory([]client{
				{id: "p", kind: kind{produces: true, ordered: true}}, {id: "c", kind: kind{ordered: true}},
			})
			for event := range strings.SplitSeq(tt.events, ",") {
				h.add(strings.ReplaceAll(event, " ", "\t"))
			}
			if err := h.err(); err != nil {
				t.Fatal(err)
			}
			err := verdict(h.results(window{time.UnixMilli(0), time.UnixMilli(10_000)}), 5*time.Second)
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("the verdict is %v, want %q", err, tt.want)
			}
		})
	}
}
