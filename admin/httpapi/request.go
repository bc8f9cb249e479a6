package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"mime"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/jsoncount"
)

const (
	maxBodyBytes    = 256 << 10
	maxProduceBytes = 8 << 20 // fits a 4 MiB message in base64
	maxJSONValues   = 200_000
)

// decode fills a handler's parameter struct. A field tagged path or query receives that parameter; ",required" makes it
// mandatory. Numbers must not be negative or exceed the max tag. The field Body receives the JSON body. Unknown
// parameters and fields are errors, because a typo must not widen a purge or turn a dry run into a change.
func (c *call) decode(in reflect.Value) error {
	query, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return invalid("invalid query string: %v", err)
	}
	for _, f := range reflect.VisibleFields(in.Type()) {
		name, required := strings.CutSuffix(f.Tag.Get("query"), ",required")
		values := query[name]
		if inPath := f.Tag.Get("path"); inPath != "" {
			name, values = inPath, []string{c.r.PathValue(inPath)}
		} else {
			delete(query, name)
		}
		switch {
		case name == "":
		case len(values) > 1:
			return invalid("%s is given %d times", name, len(values))
		case len(values) == 1 && values[0] != "":
			if err := parse(values[0], in.FieldByIndex(f.Index), f.Tag.Get("max")); err != nil {
				return invalid("%s is %.100q, must be %v", name, values[0], err)
			}
		case required, len(values) == 1 && c.r.Method != http.MethodGet:
			return invalid("%s requires a value", name)
		}
	}
	if len(query) > 0 {
		return invalid("unknown parameter %.100q", slices.Sorted(maps.Keys(query))[0])
	}
	if body := in.FieldByName("Body"); body.IsValid() {
		return c.decodeBody(body)
	}
	if start, _ := io.ReadAll(io.LimitReader(c.r.Body, 3)); len(start) > 0 && string(start) != "{}" {
		return invalid("this request takes no body")
	}
	return nil
}

// parse sets a field from text. Its error describes the expected value.
func parse(text string, field reflect.Value, maxTag string) (err error) {
	if field.Kind() == reflect.Pointer {
		field.Set(reflect.New(field.Type().Elem()))
		field = field.Elem()
	}
	switch to := field.Addr().Interface().(type) {
	case *string:
		*to = text
		if !utf8.ValidString(text) {
			return errors.New("valid UTF-8")
		}
	case *bool:
		if *to, err = strconv.ParseBool(text); err != nil {
			return errors.New("true or false")
		}
	case *time.Time:
		if *to, err = time.Parse(time.RFC3339, text); err != nil || to.Unix() < 0 {
			return errors.New("a time since 1970, such as 2026-01-31T09:00:00Z")
		}
	default:
		limit, err := strconv.ParseInt(maxTag, 10, 64)
		if err != nil {
			limit = math.MaxInt64 >> (64 - field.Type().Bits())
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 || n > limit {
			return fmt.Errorf("a number from 0 to %d", limit)
		}
		field.SetInt(n)
	}
	return nil
}

func (c *call) decodeBody(body reflect.Value) error {
	// A cross-site HTML form cannot send this content type.
	if kind, _, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type")); kind != "application/json" {
		return fail(http.StatusUnsupportedMediaType, "unsupported_media_type",
			"this request requires a body with Content-Type: application/json")
	}
	limit := int64(maxBodyBytes)
	if body.Type() == reflect.TypeFor[produceBody]() && (c.r.ContentLength < 0 || c.r.ContentLength > limit) {
		if err := c.reserve(); err != nil {
			return err
		}
		limit = maxProduceBytes
	}
	data, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return fail(http.StatusRequestEntityTooLarge, "too_large", "the body exceeds %d bytes", limit)
	}
	if elements, members := jsoncount.Values(data); elements+members > maxJSONValues {
		return fail(http.StatusRequestEntityTooLarge, "too_large", "the body has %d JSON values, the limit is %d",
			elements+members, maxJSONValues)
	}
	if err == nil {
		err = unmarshal(data, body.Addr().Interface())
	}
	if err != nil {
		return invalid("invalid request body: %.300s", err.Error())
	}
	for _, f := range reflect.VisibleFields(body.Type()) {
		if name := f.Tag.Get("json"); name != "" && !strings.Contains(name, ",omit") &&
			body.FieldByIndex(f.Index).IsZero() {
			return invalid("%s requires a value", name)
		}
	}
	return nil
}

func unmarshal(data []byte, into any) error {
	if !utf8.Valid(data) { // the decoder would silently replace invalid bytes
		return errors.New("not valid UTF-8")
	}
	data = bytes.TrimSpace(bytes.TrimPrefix(data, []byte("\ufeff")))
	if !bytes.HasPrefix(data, []byte("{")) {
		return errors.New("not a JSON object")
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	var err error
	if body, ok := into.(*produceBody); ok {
		err = body.decode(d)
	} else {
		err = d.Decode(into)
	}
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s does not accept this %s", wrong.Field, wrong.Value)
	}
	if err == nil && d.InputOffset() < int64(len(data)) {
		return errors.New("unexpected data after the JSON object")
	}
	return err
}

// valueOr returns an optional parameter or its default.
func valueOr[T any](given *T, otherwise T) T {
	if given == nil {
		return otherwise
	}
	return *given
}
