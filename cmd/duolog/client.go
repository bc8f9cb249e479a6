package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/duolog/duolog/admin"
)

// clientTimeout is the overall timeout of a client command.
const clientTimeout = 30 * time.Second

// dial holds the flags shared by client commands: the bootstrap address, security and output format.
type dial struct {
	bootstrap string
	output    string
	securityFlags
}

// newDial adds the flags shared by a command's subcommands.
func newDial(cmd *cobra.Command) *dial {
	d := &dial{}
	d.addFlags(cmd.PersistentFlags())
	return d
}

// addFlags adds the connection and output flags.
func (d *dial) addFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&d.bootstrap, "bootstrap", "b", "", bootstrapUsage+localByDefault)
	flags.StringVarP(&d.output, "output", "o", "text", "text or json")
	d.addSecurity(flags)
}

const (
	bootstrapUsage = "address of any listener of any node, or a list: a:9092,b:9092"
	localByDefault = " (default: the local node)"
)

// call runs a command on a connection to the broker.
func (d *dial) call(cmd *cobra.Command, do func(ctx context.Context, c *admin.Client) error) error {
	_, stop := startActivity(cmd, "waiting for the cluster")
	defer stop()
	ctx, cancel := context.WithTimeout(cmd.Context(), clientTimeout)
	defer cancel()
	c, err := d.connect(ctx)
	if err != nil {
		return withDialHint(err)
	}
	defer c.Close()
	return do(ctx, c)
}

// print writes a value as JSON, or as text by the given function.
func (d *dial) print(w writer, value any, text func(w writer) error) error {
	switch {
	case d.output == "json":
		return writeJSON(w, value, "  ")
	case !d.advises:
		return text(w)
	}
	var report strings.Builder
	err := text(&report)
	_, writeErr := io.WriteString(w, d.withConnection(report.String()))
	return cmp.Or(err, writeErr)
}

// printf writes value as JSON, or a formatted line in text mode.
func (d *dial) printf(w writer, value any, format string, args ...any) error {
	return d.print(w, value, resultf(value, format, args...).text)
}

// result is the output of a command in both formats.
type result struct {
	value any
	text  func(w writer) error
}

// resultf returns a result whose text is one formatted line.
func resultf(value any, format string, args ...any) result {
	return result{value, func(w writer) error {
		_, err := fmt.Fprintf(w, format+"\n", args...)
		return err
	}}
}
