package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// streamFlags holds the connection settings of the commands that outlast leader changes: produce, consume and tail.
type streamFlags struct {
	readFlags
	retryTimeout time.Duration
}

func (s *streamFlags) flags(cmd *cobra.Command) {
	s.readFlags.flags(cmd)
	cmd.Flags().DurationVar(&s.retryTimeout, "retry-timeout", time.Minute,
		"how long to retry while a partition is unavailable")
}

func (s *streamFlags) openRoute(ctx context.Context, topic string, create bool) (*admin.TopicRoute, error) {
	given := s.Bootstrap // connecting replaces the list with one address
	return admin.OpenRoute(ctx, topic, admin.RouteOptions{
		Create: create, RetryTimeout: s.retryTimeout,
		Dial: func(ctx context.Context, fallback []string) (*client.Client, error) {
			ctx, cancel := context.WithTimeout(ctx, cli.Timeout)
			defer cancel()
			if len(fallback) > 0 {
				s.Bootstrap = given + "," + strings.Join(fallback, ",")
			}
			return s.ConnectRocketMQ(ctx)
		},
	})
}

// catchBrokenPipe makes a write to a closed standard output fail instead of killing the process, until restore is
// called.
func catchBrokenPipe() (restore func()) {
	ignored := make(chan os.Signal, 1)
	signal.Notify(ignored, syscall.SIGPIPE)
	return func() { signal.Stop(ignored) }
}

func isBrokenPipe(err error) bool {
	return errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe)
}

// unescapeFlag interprets the backslash escapes in a flag's value, such as \n, \t, \\ and \x1f.
func unescapeFlag(flag, value string) (string, error) {
	var out []byte
	for {
		at := strings.IndexByte(value, '\\')
		if at < 0 {
			return string(append(out, value...)), nil
		}
		out = append(out, value[:at]...)
		r, multibyte, rest, err := strconv.UnquoteChar(value[at:], 0)
		if err != nil {
			return "",
				fmt.Errorf(`%w: --%s has an invalid escape at %.8q; use \n, \r, \t, \\ or \xHH`, admin.ErrUsage, flag,
					value[at:])
		}
		value = rest
		if multibyte {
			out = append(out, string(r)...)
		} else {
			out = append(out, byte(r))
		}
	}
}
