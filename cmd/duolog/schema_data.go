package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/dial"
	"github.com/duolog/duolog/cmd/duolog/schemacmd"
	"github.com/duolog/duolog/internal/strictjson"
	"github.com/duolog/duolog/internal/text"
	"github.com/duolog/duolog/protocol/remoting/client"
)

// maxDecodedBytes limits the JSON of one key or value. With the record itself, both fit in maxJSONBytes.
const maxDecodedBytes = 16 << 20

const rawUsage = "do not decode keys and values by their registered schemas"

// messageDecoder decodes the messages that a command prints.
type messageDecoder struct {
	*admin.Decoder
	cmd         *cobra.Command
	raw, warned bool
}

// newDecoder needs a Dialer that has not connected, because connecting reduces its list of addresses to one.
func newDecoder(cmd *cobra.Command, d dial.Dialer, topic string, raw bool) *messageDecoder {
	connect := func(ctx context.Context) (*admin.Registry, error) {
		attempt := d
		c, err := attempt.Connect(ctx)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		return c.Registry()
	}
	return &messageDecoder{Decoder: admin.NewDecoder(topic, maxDecodedBytes, math.MaxInt, connect), cmd: cmd, raw: raw}
}

// decode warns of the first failure.
func (d *messageDecoder) decode(m *client.Message) *admin.Decoded {
	if d.raw {
		return nil
	}
	decoded := d.Decode(d.cmd.Context(), m)
	key, value := decoded.Parts()
	for _, part := range []*admin.DecodedPart{value, key} {
		if part != nil && part.Error != "" && !d.warned && d.cmd.Context().Err() == nil {
			d.warned = true
			fmt.Fprintf(d.cmd.ErrOrStderr(), "duolog: cannot decode %s: %s. Such data is printed unchanged; --raw "+
				"turns decoding off\n", m.Location(), text.Message(part.Error))
		}
	}
	return decoded
}

// loadSchemas reads the schemas of --key-schema and --value-schema.
func (p *produceFlags) loadSchemas(cmd *cobra.Command) error {
	if p.keySchema+p.valueSchema == "" {
		return nil
	}
	env := p.Env // connecting changes it
	return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) (err error) {
		p.encoder, err = r.Encoder(ctx, schemacmd.ParseRef(p.keySchema), schemacmd.ParseRef(p.valueSchema))
		return err
	})
}

func (p *produceFlags) encode(in *admin.Input) error {
	if p.keySchema != "" && in.Key != nil {
		in.Kafka = true // a RocketMQ message has no binary key
	}
	return p.encoder.Encode(&in.Record)
}

// warnOfIgnoredDecoded reports whether it has warned that an edit of a message's field "decoded" would have no effect.
func (p *produceFlags) warnOfIgnoredDecoded(stderr io.Writer, object *strictjson.Value) (warned bool) {
	for _, field := range object.Items {
		if !strings.EqualFold(field.Name, "decoded") {
			continue
		}
		for _, part := range field.Items {
			keyIgnored := part.Name == "key" && p.keySchema == ""
			valueIgnored := part.Name == "value" && p.valueSchema == ""
			if keyIgnored || valueIgnored {
				fmt.Fprintf(stderr, "duolog: each %[1]s is copied as it was stored; to send edits of decoded.%[1]s, "+
					"add --%[1]s-schema SUBJECT\n", part.Name)
				warned = true
			}
		}
	}
	return warned
}

// fieldSelection is the filter of --where and --search, and counts the messages that it cannot evaluate.
type fieldSelection struct {
	filter      *admin.FieldFilter // nil without these flags
	cmd         *cobra.Command
	undecodable int
}

// skip counts a message, and warns of the first.
func (s *fieldSelection) skip(u admin.Undecodable) {
	s.undecodable++
	if s.undecodable == 1 {
		fmt.Fprintf(s.cmd.ErrOrStderr(), "duolog: cannot filter %d@%d: %s. Such messages are skipped and counted\n",
			u.Partition, u.Offset, text.Message(u.Reason))
	}
}

// result returns an error if messages were skipped.
func (s *fieldSelection) result() error {
	if s.undecodable == 0 {
		return nil
	}
	return fmt.Errorf("the output may be incomplete: skipped %s that could not be decoded",
		text.Count(s.undecodable, "message"))
}
