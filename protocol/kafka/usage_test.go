package kafka

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/internal/metrics"
)

// Requests are counted under the software that the connection last reported, and the number of distinct labels is
// limited.
func TestUsage(t *testing.T) {
	registry := metrics.New()
	u := newUsage(registry)
	produce := &servedAPI{api: &API{Key: kmsg.Produce}}
	c := &Conn{}
	u.count(c, produce, 2)
	c.SetSoftware("franz-go", "v1.22")
	u.count(c, produce, 9)
	u.count(c, produce, 9)
	u.count(c, produce, 10)
	for i := range 2 * maxSoftware {
		other := &Conn{}
		other.SetSoftware("made-up", fmt.Sprint(i))
		u.count(other, produce, 9)
	}
	long := &Conn{}
	long.SetSoftware(strings.Repeat("x", 65), "1")
	u.count(long, produce, 9)
	page := httptest.NewRecorder()
	registry.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	text := page.Body
	for _, want := range []string{
		`{api="Produce",api_version="2",software="unknown",software_version=""} 1`,
		`{api="Produce",api_version="9",software="franz-go",software_version="v1.22"} 2`,
		`{api="Produce",api_version="10",software="franz-go",software_version="v1.22"} 1`,
		`{api="Produce",api_version="9",software="other",software_version=""} 102`,
	} {
		if !strings.Contains(text.String(), "duolog_kafka_client_requests_total"+want) {
			t.Errorf("%s is not there", want)
		}
	}
	if n := strings.Count(text.String(), "duolog_kafka_client_requests_total{"); n != 1+2+maxSoftware-1+1 {
		t.Errorf("%d series", n)
	}
}
