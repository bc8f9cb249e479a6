package authorizer

import (
	"bytes"
	"log/slog"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/duolog/duolog/internal/metrics"
	"github.com/duolog/duolog/kraft/image"
)

// Every denial is counted, and logged at a limited rate. Filtering a listing records no denial.
func TestDenialsAreRecorded(t *testing.T) {
	var log bytes.Buffer
	now := time.Unix(1000, 0)
	registry := metrics.New()
	a := New(Options{Now: func() time.Time {
		return now
	}, Logger: slog.New(slog.NewTextHandler(&log, nil)), Metrics: registry})
	img, c := new(image.Image),
		Client{Principal: "User:mallory", Address: netip.MustParseAddr("10.0.0.7"), Listener: "CLIENTS"}
	if !a.Authorize(img, c, image.Read, image.TopicResource, "orders") {
		t.Error("a disabled authorizer denies access")
	}
	a.Configure(Settings{On: true})
	for range 5 {
		if a.Authorize(img, c, image.Read, image.TopicResource, "orders") ||
			a.AuthorizeSilently(img, c, image.Read, image.TopicResource, "orders") {
			t.Error("it is allowed")
		}
	}
	want :=
		`principal=User:mallory client=10.0.0.7 listener=CLIENTS operation=Read resource=Topic name=orders why="no ACL matches the resource"`
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), want) {
		t.Errorf("the log says\n%s", &log)
	}
	now = now.Add(time.Second)
	if a.AuthorizeAny(img, c, image.Write, image.TopicResource) ||
		!strings.Contains(log.String(), "denied_since_last_line=4") {
		t.Errorf("the log says\n%s", &log)
	}
	for range changeLines + 1 {
		a.AuditChange(c, "DeleteTopics", "orders", Decision{Allowed: true, reason: isSuper})
	}
	if want :=
		`principal=User:mallory client=10.0.0.7 listener=CLIENTS request=DeleteTopics about=orders why="the user is in super.users"`; strings.Count(log.String(), want) != changeLines {
		t.Errorf("the log says\n%s", &log)
	}
	page := httptest.NewRecorder()
	registry.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	if row :=
		`duolog_authorization_refusals_total{listener="CLIENTS",operation="Read",resource="Topic"} 5`; !strings.Contains(page.Body.String(), row) {
		t.Error("denials are not counted")
	}
}
