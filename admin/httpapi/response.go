package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/broker"
	"github.com/duolog/duolog/broker/httpserver"
	"github.com/duolog/duolog/broker/login"
	"github.com/duolog/duolog/protocol/remoting/client"
	"github.com/duolog/duolog/service/fault"
)

// apiError is the body of every error response.
type apiError struct {
	status  int
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *apiError) Error() string { return e.Message }

func fail(status int, code, format string, args ...any) error {
	return &apiError{status, code, fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) error {
	return fail(http.StatusBadRequest, "invalid", format, args...)
}

var statuses = []struct {
	err    error
	status int
	code   string
}{
	{broker.ErrNotReady, http.StatusServiceUnavailable, "unavailable"},
	{broker.ErrAPIClosed, http.StatusForbidden, "api_closed"},
	{httpserver.ErrUnknownHost, http.StatusForbidden, "unknown_host"},
	{login.ErrFailed, http.StatusUnauthorized, "login_failed"},
	{broker.ErrForbidden, http.StatusForbidden, "forbidden"},
	{broker.ErrNotFound, http.StatusNotFound, "not_found"},
	{admin.ErrUsage, http.StatusBadRequest, "invalid"},
	{admin.ErrForbidden, http.StatusForbidden, "forbidden"},
	{admin.ErrNotFound, http.StatusNotFound, "not_found"},
	{admin.ErrConflict, http.StatusConflict, "conflict"},
	{client.ErrThrottled, http.StatusTooManyRequests, "quota_exceeded"},
	{admin.ErrUnavailable, http.StatusServiceUnavailable, "unavailable"},
}

// faultKinds classifies the errors of the service layer.
var faultKinds = map[fault.Kind]error{
	fault.Invalid: admin.ErrUsage, fault.InvalidMessage: admin.ErrUsage, fault.InvalidFilter: admin.ErrUsage,
	fault.Unauthorized: admin.ErrForbidden, fault.Forbidden: admin.ErrForbidden, fault.UnknownTopic: admin.ErrNotFound,
	fault.Busy: admin.ErrUnavailable, fault.Unavailable: admin.ErrUnavailable, fault.NotLeader: admin.ErrUnavailable,
	fault.Throttled: client.ErrThrottled,
}

func errorOf(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	kind := cmp.Or(faultKinds[fault.KindOf(err)], admin.Kind(err))
	message := strings.TrimPrefix(err.Error(), "usage: ")
	// Busy is a limit or a timeout. The error of a forwarded request keeps only its kind and its text.
	if fault.KindOf(err) == fault.Busy && !strings.Contains(message, context.DeadlineExceeded.Error()) {
		return &apiError{http.StatusTooManyRequests, "too_many_requests", message}
	}
	for _, s := range statuses {
		if kind == s.err || errors.Is(err, s.err) {
			return &apiError{s.status, s.code, message}
		}
	}
	return &apiError{http.StatusUnprocessableEntity, "refused", message}
}

// file is a non-JSON result. Browsers download it and never render it.
type file struct {
	contentType, name string
	content           []byte
}

// setHeaders prevents a browser from treating stored data as a page or a script.
func setHeaders(h http.Header) {
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
}

func (f *file) setHeaders(h http.Header) {
	h.Set("Content-Type", f.contentType)
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.name}))
}

// respond writes a result or an error.
func respond(w http.ResponseWriter, out any, err error) (status int) {
	// on error, the server's deadline applies
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	h := w.Header()
	setHeaders(h)
	status = http.StatusOK
	if err != nil {
		e := errorOf(err)
		status, out = e.status, e
	}
	switch out := out.(type) {
	case none:
		status = http.StatusNoContent
		w.WriteHeader(status)
	case file:
		out.setHeaders(h)
		_, _ = w.Write(out.content) // a write error means the client is gone
	default:
		h.Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(out) // a write error means the client is gone
	}
	return status
}

// array is a slice that JSON writes as [], not as null.
func array[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}
