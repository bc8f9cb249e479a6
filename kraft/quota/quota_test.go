package quota

import (
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
)

func imageOf(t *testing.T, quotas ...*image.Quota) *image.Image {
	t.Helper()
	img := new(image.Image)
	for _, q := range quotas {
		var err error
		img, err = img.Apply(q)
		must.OK(t, err)
	}
	return img
}

func produces(user, client image.QuotaName, rate float64) *image.Quota {
	return &image.Quota{
		Entity: image.QuotaEntity{User: user, ClientID: client},
		Limits: map[string]float64{controller.ProducerByteRate: rate},
	}
}

// The most specific quota applies, and clients that share it are throttled together.
func TestQuotaPrecedence(t *testing.T) {
	own, others := image.QuotaOf, image.DefaultQuota
	all := []*image.Quota{ // in order of precedence for alice and billing
		produces(own("alice"), own("billing"), 1), produces(own("alice"), others, 2), produces(own("alice"), "", 3),
		produces(others, own("billing"), 4), produces(others, others, 5), produces(others, "", 6),
		produces("", own("billing"), 7), produces("", others, 8),
	}
	for i := range all {
		if rate, _, ok := find(imageOf(t, all[i:]...), Client{User: "alice", ID: "billing"},
			controller.ProducerByteRate); !ok || rate != float64(i+1) {
			t.Errorf("of the quotas from %d on, %v counts", i+1, rate)
		}
	}
	if rate, _, _ := find(imageOf(t, all...), Client{User: "alice", NoID: true},
		controller.ProducerByteRate); rate != 3 {
		t.Errorf("quota %v counts for a client without an id", rate)
	}
	img := imageOf(t, produces(own("alice"), "", 1))
	_, a, _ := find(img, Client{User: "alice", ID: "one"}, controller.ProducerByteRate)
	_, b, _ := find(img, Client{User: "alice", ID: "two"}, controller.ProducerByteRate)
	if a != b {
		t.Errorf("the clients of a user don't share its quota: %v, %v", a, b)
	}
	if _, _, ok := find(img, Client{User: "bob", ID: "one"}, controller.ProducerByteRate); ok {
		t.Error("another user's quota applies")
	}
}

// After a burst, a client is throttled until its mean rate is back at the limit.
func TestExceedingQuotaThrottles(t *testing.T) {
	now := time.Unix(1000, 0)
	registry := metrics.New()
	l := Limits{Now: func() time.Time { return now }, Waits: registry.Counters("waits", "How many.", "quota")}
	img, c := imageOf(t, produces(image.QuotaOf("alice"), "", 100)), Client{User: "alice"}
	take := func(bytes float64) time.Duration { return l.Take(img, c, controller.ProducerByteRate, bytes) }
	for _, step := range []struct {
		bytes, wait float64
		passes      time.Duration
	}{{100, 0, 0}, {100, 0, 0}, {150, 1.5, time.Second}, {0, 0.5, time.Second}, {50, 0, time.Minute}, {200, 0, 0},
		{-1000, 0, 0}, {200, 0, 0}, {1e9, MaxWait.Seconds(), 0}} {
		if got := take(step.bytes); got.Seconds() != step.wait {
			t.Errorf("after %v bytes: %v, want %v s", step.bytes, got, step.wait)
		}
		now = now.Add(step.passes)
	}
	page := httptest.NewRecorder()
	registry.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	if row := `waits{quota="producer_byte_rate"} 2`; !strings.Contains(page.Body.String(), row) {
		t.Errorf("not counted: %s", page.Body)
	}
	img = imageOf(t, produces(image.QuotaOf("alice"), "", 1e9))
	if take(1) != 0 {
		t.Error("a client waits after its quota was raised")
	}
	if wait := l.Take(img, Client{User: "bob"}, controller.ProducerByteRate, 1e9); wait != 0 {
		t.Errorf("a client without a quota waits %v", wait)
	}
}

func TestTryTakeStopsAtDebt(t *testing.T) {
	l := Limits{Now: func() time.Time { return time.Unix(1000, 0) }}
	img, c := imageOf(t, produces(image.DefaultQuota, "", 100)), Client{User: "alice"}
	for i, step := range []struct {
		credit, bytes float64
		taken         bool
	}{{200, 150, true}, {50, 50, true}, {1, 300, true}, {0, 1, false}} {
		credit := l.Credit(img, c, controller.ProducerByteRate)
		if taken := l.TryTake(img, c, controller.ProducerByteRate, step.bytes); credit != step.credit ||
			taken != step.taken {
			t.Errorf("step %d: credit %v, taken %v, want %+v", i, credit, taken, step)
		}
	}
	if wait := l.Take(img, c, controller.ProducerByteRate, 0); wait != 3*time.Second {
		t.Errorf("throttle time %v, want 3s", wait)
	}
}

func TestDebtSurvivesManyClientIDs(t *testing.T) {
	l := Limits{Now: func() time.Time { return time.Unix(1000, 0) }}
	img, debtor := imageOf(t, produces("", image.DefaultQuota, 100)), Client{ID: "debtor"}
	l.Take(img, debtor, controller.ProducerByteRate, 1200)
	for i := range maxAccounts + 1000 {
		l.Take(img, Client{ID: strconv.Itoa(i)}, controller.ProducerByteRate, 300)
	}
	if wait := l.Take(img, debtor, controller.ProducerByteRate, 0); wait != 10*time.Second {
		t.Errorf("throttle time %v, want 10s", wait)
	}
	if len(l.paid) != maxAccounts {
		t.Errorf("%d accounts, want %d", len(l.paid), maxAccounts)
	}
}

// Each address is counted separately, even under the default quota.
func TestConnectionRatePerAddress(t *testing.T) {
	now := time.Unix(1000, 0)
	l := Limits{Now: func() time.Time { return now }}
	img := imageOf(t, &image.Quota{
		Entity: image.QuotaEntity{Address: image.DefaultQuota},
		Limits: map[string]float64{controller.ConnectionRate: 1},
	})
	a, b := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("::ffff:10.0.0.2")
	for i := range 12 {
		if wait, want := l.Connect(img, a), max(time.Duration(i-9)*time.Second, 0); wait != want {
			t.Errorf("connection %d waits %v, want %v", i+1, wait, want)
		}
	}
	if wait := l.Connect(img, b); wait != 0 {
		t.Errorf("another address waits %v", wait)
	}
}
