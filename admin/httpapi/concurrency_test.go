package httpapi

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/internal/testing/must"
	"github.com/duolog/duolog/service/fault"
	"github.com/duolog/duolog/service/route"
)

func TestOneClientCannotTakeAllRequests(t *testing.T) {
	var active activeRequests
	var done func()
	var err error
	greedy := &route.Caller{Principal: "User:greedy"}
	for range maxRequests {
		done, err = active.admit(greedy)
		must.OK(t, err)
	}
	if _, err := active.admit(greedy); err == nil || errorOf(err).status != http.StatusTooManyRequests ||
		!strings.Contains(err.Error(), "128 concurrent requests") {
		t.Errorf("a request above the limit: %v", err)
	}
	other, err := active.admit(&route.Caller{Principal: "User:other"})
	must.OK(t, err)
	other()
	done()
	_, err = active.admit(greedy)
	must.OK(t, err)
}

func TestLimitsAreClientErrors(t *testing.T) {
	for err, want := range map[error]int{
		fault.New(fault.Busy, "too many half messages"):       http.StatusTooManyRequests,
		context.DeadlineExceeded:                              http.StatusServiceUnavailable,
		fault.New(fault.Busy, "%v", context.DeadlineExceeded): http.StatusServiceUnavailable,
	} {
		if got := errorOf(err).status; got != want {
			t.Errorf("%v: status %d, want %d", err, got, want)
		}
	}
}

func TestLoginsEvictOnlyOwnSessions(t *testing.T) {
	s := newSessions()
	other, first := s.add(login.Session{Principal: "User:other"}), s.add(login.Session{Principal: "User:script"})
	for range maxSessions {
		s.add(login.Session{Principal: "User:script"})
	}
	_, hasOther := s.logins.Get(other)
	if _, hasFirst := s.logins.Get(first); !hasOther || hasFirst {
		t.Errorf("the other user's session exists: %v; the script's first one exists: %v", hasOther, hasFirst)
	}
}
