package httpapi

import (
	"net/http"
	"net/netip"
	"sync"

	"github.com/duolog/duolog/service/route"
)

const (
	// maxRequests limits concurrent requests, leaving the listener's other connections for probes and metrics.
	maxRequests = 128
	// spareRequests more are admitted from clients with fewer than fewRequests, so that one client cannot exclude all.
	spareRequests = 32
	fewRequests   = 4
)

// activeRequests counts the requests in progress.
type activeRequests struct {
	mu       sync.Mutex
	total    int
	byClient map[clientKey]int
}

type clientKey struct {
	principal string
	address   netip.Addr
}

// admit counts a request until done is called, or rejects it.
func (a *activeRequests) admit(c *route.Caller) (done func(), err error) {
	k := clientKey{c.Principal, c.Remote.Addr()}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.total >= maxRequests+spareRequests || a.total >= maxRequests && a.byClient[k] >= fewRequests {
		return nil, tooManyRequests("the limit of %d concurrent requests is reached", maxRequests)
	}
	if a.byClient == nil {
		a.byClient = map[clientKey]int{}
	}
	a.total++
	a.byClient[k]++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.total--
		a.byClient[k]--
		if a.byClient[k] == 0 {
			delete(a.byClient, k)
		}
	}, nil
}

func tooManyRequests(format string, args ...any) error {
	return fail(http.StatusTooManyRequests, "too_many_requests", format, args...)
}
