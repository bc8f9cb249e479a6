package clients

import (
	"context"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// SaramaSCRAM implements sarama's SCRAM client interface with franz-go's SCRAM.
type SaramaSCRAM struct {
	Mechanism string
	session   sasl.Session
	first     []byte
	done      bool
}

// Begin starts the authentication exchange.
func (c *SaramaSCRAM) Begin(user, password, _ string) (err error) {
	m := scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	if c.Mechanism == "SCRAM-SHA-512" {
		m = scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	c.session, c.first, err = m.Authenticate(context.Background(), "")
	return err
}

// Step responds to a server challenge.
func (c *SaramaSCRAM) Step(challenge string) (string, error) {
	if c.first != nil {
		first := c.first
		c.first = nil
		return string(first), nil
	}
	done, next, err := c.session.Challenge([]byte(challenge))
	c.done = done
	return string(next), err
}

// Done reports whether the exchange is complete.
func (c *SaramaSCRAM) Done() bool { return c.done }
