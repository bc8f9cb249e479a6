package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/service/fault"
)

// Confluent's error codes. The first three digits are the HTTP status.
const (
	codeForbidden          = 40301
	codeNoSubject          = 40401
	codeNoVersion          = 40402
	codeNoSchema           = 40403
	codeSubjectDeleted     = 40404
	codeSubjectNotDeleted  = 40405
	codeVersionDeleted     = 40406
	codeVersionNotDeleted  = 40407
	codeNoSubjectConfig    = 40408
	codeNoSubjectMode      = 40409
	codeIncompatible       = 409 // Confluent 8.2 changed it to 40901, which its clients' tests do not expect
	codeInvalidSchema      = 42201
	codeInvalidVersion     = 42202
	codeInvalidLevel       = 42203
	codeInvalidMode        = 42204
	codeNotPermitted       = 42205
	codeReferenced         = 42206
	codeIDMismatch         = 42207
	codeInvalidSubject     = 42208
	codeTooLarge           = 42209
	codeInvalidRuleSet     = 42210
	codeContextNotEmpty    = 42211
	codeStore, codeTimeout = 50001, 50002
	codeForwarding         = 50003
	codeNoLeader           = 50004
)

const contentType = "application/vnd.schemaregistry.v1+json"

// apiError is the body of every error response. Clients match the beginning of some messages, so those are Confluent's.
type apiError struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *apiError) Error() string { return e.Message }

func (e *apiError) status() int {
	if e.Code < 1000 {
		return e.Code
	}
	return e.Code / 100
}

func fail(code int, format string, args ...any) error {
	return &apiError{code, fmt.Sprintf(format, args...)}
}

func clip(s string) string { return fault.Clip(s) }

func noSubject(subject string) error {
	return fail(codeNoSubject, "Subject '%s' not found.", clip(subject))
}

func errorOf(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	code := codeStore
	switch {
	case fault.KindOf(err) == fault.Unauthorized:
		code = codeForbidden
	case errors.Is(err, controller.ErrSchemaReferenced):
		code = codeReferenced
	case errors.Is(err, controller.ErrSchemaConflict), errors.Is(err, controller.ErrFeatureLevel):
		code = codeNotPermitted
	case errors.Is(err, context.DeadlineExceeded):
		code = codeTimeout
	}
	return &apiError{code, err.Error()}
}

// plainText is a response that is not encoded as JSON.
type plainText string

// noContent is a response without a body.
type noContent struct{}

// responseType returns the first of the registry's media types that a client names, and contentType by default.
func responseType(r *http.Request) string {
	for _, kind := range jsonTypes {
		if strings.Contains(r.Header.Get("Accept"), kind) {
			return kind
		}
	}
	return contentType
}

// respond writes a handler's result and returns the status. A write error means that the client has disconnected.
func respond(w http.ResponseWriter, r *http.Request, out any, err error) (status int) {
	status = http.StatusOK
	if err != nil {
		e := errorOf(err)
		out, status = e, e.status()
	}
	if _, empty := out.(noContent); empty {
		w.WriteHeader(http.StatusNoContent)
		return http.StatusNoContent
	}
	w.Header().Set("Content-Type", responseType(r))
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	switch out := out.(type) {
	case plainText:
		_, _ = io.WriteString(w, string(out))
	case iter.Seq[any]:
		writeArray(w, out)
	default:
		_ = writeJSON(w, out)
	}
	return status
}

// writeArray encodes one element at a time, because a list can contain the whole registry.
func writeArray(w io.Writer, elements iter.Seq[any]) {
	_, _ = io.WriteString(w, "[")
	separator := ""
	for element := range elements {
		if _, err := io.WriteString(w, separator); err != nil || writeJSON(w, element) != nil {
			return
		}
		separator = ","
	}
	_, _ = io.WriteString(w, "]")
}

func writeJSON(w io.Writer, value any) error {
	data, err := json.Marshal(value)
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}
