package config

import (
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/auth/passwords"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

// Signatures configures the authentication of RocketMQ clients, which sign each request with a user's password.
type Signatures struct {
	Required bool // on RocketMQ listeners
	// holds the keys that encrypt the passwords. Without it no passwords are stored and no signature is valid
	KeyFile string
}

// maxKeyFile limits how much of the key file is read.
const maxKeyFile = 64 << 10

func (s *Signatures) validate() error {
	if s.Required && s.KeyFile == "" {
		return errors.New("authenticationEnabled is true, but signatures cannot be verified without the key that " +
			"encrypts the users' passwords: set rocketmq.password.key.file")
	}
	return nil
}

// Keys reads the key file. It returns nil if none is configured.
func (s *Signatures) Keys(fs vfs.FS) (*passwords.Keys, error) {
	if s.KeyFile == "" {
		return nil, nil
	}
	text, err := vfs.ReadFile(fs, s.KeyFile, maxKeyFile)
	if err != nil {
		return nil, fmt.Errorf("rocketmq.password.key.file: %w", err)
	}
	keys, err := passwords.Read(text)
	if err != nil {
		return nil, fmt.Errorf("rocketmq.password.key.file, %s: %w", s.KeyFile, err)
	}
	return keys, nil
}

// MustSign reports whether clients of a listener must sign requests. duolog's tools can connect through Kafka
// listeners, which have their own authentication.
func (o *Options) MustSign(listener string) bool {
	return o.Security.Signatures.Required && listener != image.APIListener &&
		!slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.Name == listener && l.Protocol == Kafka })
}
