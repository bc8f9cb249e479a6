package registry

import (
	"bytes"
	"encoding/json"
	"io"
	"iter"
	"mime"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/duolog/duolog/internal/jsoncount"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/kraft/image"
)

// Unknown fields and parameters are ignored, because newer clients send them to every registry.

var (
	jsonTypes = []string{contentType, "application/vnd.schemaregistry+json", "application/json"}
	bodyTypes = append([]string{"", "application/octet-stream"}, jsonTypes...)
)

func (c *call) readBody(r *http.Request) (err error) {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); !slices.Contains(bodyTypes, kind) {
		return fail(http.StatusUnsupportedMediaType, "HTTP 415 Unsupported Media Type: send %s", contentType)
	}
	if r.ContentLength <= maxBodyBytes {
		if c.body, err = io.ReadAll(io.LimitReader(r.Body, maxBodyBytes+1)); err != nil {
			return fail(http.StatusBadRequest, "Cannot read the request: %v", err)
		}
	}
	c.body = bytes.TrimPrefix(c.body, []byte("\uFEFF"))
	switch elements, members := jsoncount.Values(c.body); {
	case r.ContentLength > maxBodyBytes || len(c.body) > maxBodyBytes:
		return fail(codeTooLarge, "The request exceeds %s bytes", text.Number(maxBodyBytes))
	case elements+members > maxBodyValues:
		return fail(codeTooLarge, "The request has more than %s JSON values", text.Number(maxBodyValues))
	case !utf8.Valid(c.body):
		return fail(http.StatusBadRequest, "The request is not valid UTF-8")
	}
	return nil
}

func (c *call) decode(into any) error {
	if err := json.Unmarshal(c.body, into); err != nil {
		return fail(http.StatusBadRequest, "Invalid request body: %s", text.Message(err.Error()))
	}
	return nil
}

// flag reads a boolean parameter. Python's client sends "True".
func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

// includes reports whether a list includes a live or soft-deleted element.
func (c *call) includes(deleted bool) bool {
	if c.flag("deletedOnly") {
		return deleted
	}
	return !deleted || c.flag("deleted")
}

// page applies the parameters offset and limit to a list. The list is read when the response is written.
func page[T any](c *call, list iter.Seq[T]) iter.Seq[any] {
	offset, _ := strconv.Atoi(c.query.Get("offset"))
	limit, _ := strconv.Atoi(c.query.Get("limit"))
	return func(yield func(any) bool) {
		skipped, sent := 0, 0
		for element := range list {
			if skipped < offset {
				skipped++
			} else {
				sent++
				if !yield(element) || sent == limit {
					return
				}
			}
		}
	}
}

// latest is the version number that stands for the newest version.
const latest = -1

func (c *call) versionNumber() (int32, error) {
	given := strings.TrimSpace(c.path["version"])
	if strings.EqualFold(given, "latest") {
		return latest, nil
	}
	n, err := strconv.ParseInt(given, 10, 32)
	inRange := n >= 1 || n == latest
	if err != nil || !inRange {
		return 0, fail(codeInvalidVersion, "The specified version '%s' is not a valid version id. Use a number from 1 "+
			`to 2147483647, or "latest".`, clip(given))
	}
	return int32(n), nil
}

var contextPattern = regexp.MustCompile(`^\.[A-Za-z0-9._-]*$`)

// checkSubject validates the name of a subject that is about to be stored.
func checkSubject(subject string) error {
	reason := ""
	switch context, name := image.SplitSubject(subject); {
	case len(subject) > image.MaxNameBytes:
		reason = "it exceeds " + strconv.Itoa(image.MaxNameBytes) + " bytes"
	case !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		reason = "it contains a control character or is not UTF-8"
	case !contextPattern.MatchString(context):
		reason = `a context consists of letters, digits, ".", "_" and "-"`
	case isReserved(subject, name):
		reason = "the name is reserved"
	default:
		return nil
	}
	return fail(codeInvalidSubject, "The specified subject '%s' is not valid: %s", text.Name(subject), reason)
}

// isReserved reports whether a subject, or its name within its context, would be read as a scope or as another context.
func isReserved(subject, name string) bool {
	namesScope := name == "__GLOBAL" || name == "__EMPTY"
	namesContext := strings.HasPrefix(name, ":.") || strings.HasPrefix(name, allContexts)
	return namesScope || namesContext || strings.HasPrefix(subject, ":.:")
}
