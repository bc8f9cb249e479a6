package main

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"

	"github.com/duolog/duolog/broker/config"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// newLogger returns a logger configured by log.level and log.format, and a function that changes both.
func newLogger(w io.Writer, o *config.Options) (log *slog.Logger, relog func(level, format string)) {
	level, json := new(slog.LevelVar), new(atomic.Bool)
	relog = func(name, format string) {
		_ = level.UnmarshalText([]byte(name)) // the name has been validated
		json.Store(format == "json")
	}
	relog(o.Monitoring.LogLevel, o.Monitoring.LogFormat)
	h := &slog.HandlerOptions{Level: level, ReplaceAttr: sanitizeAttr}
	return slog.New(switchableHandler{json, slog.NewJSONHandler(controlEscaper{w}, h), slog.NewTextHandler(w, h)}),
		relog
}

// maxLogged limits a logged value, in bytes. A client id can be 32 KiB long and appears in errors.
const maxLogged = 2 << 10

// sanitizeAttr hides secrets in URLs and truncates long values.
func sanitizeAttr(_ []string, a slog.Attr) slog.Attr {
	switch value := a.Value.Any().(type) {
	case string:
		a.Value = slog.StringValue(text.Short(text.RedactURLs(value), maxLogged))
	case error:
		a.Value = slog.StringValue(text.Short(text.RedactURLs(value.Error()), maxLogged))
	}
	return a
}

// controlEscaper escapes terminal control characters in JSON log lines.
type controlEscaper struct{ to io.Writer }

func (e controlEscaper) Write(line []byte) (int, error) {
	if _, err := e.to.Write(output.EscapeControls(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

// switchableHandler writes each record as JSON or text, according to the current log.format.
type switchableHandler struct {
	json         *atomic.Bool
	asJSON, text slog.Handler
}

func (e switchableHandler) current() slog.Handler {
	if e.json.Load() {
		return e.asJSON
	}
	return e.text
}

func (e switchableHandler) Enabled(ctx context.Context, l slog.Level) bool {
	return e.current().Enabled(ctx, l)
}

func (e switchableHandler) Handle(ctx context.Context, r slog.Record) error {
	return e.current().Handle(ctx, r)
}

func (e switchableHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return switchableHandler{e.json, e.asJSON.WithAttrs(attrs), e.text.WithAttrs(attrs)}
}

func (e switchableHandler) WithGroup(name string) slog.Handler {
	return switchableHandler{e.json, e.asJSON.WithGroup(name), e.text.WithGroup(name)}
}
