package broker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/duolog/duolog/internal/passwords"
	"github.com/duolog/duolog/internal/vfs"
	"github.com/duolog/duolog/kraft/image"
)

// Signatures are how RocketMQ's clients show who they are: each request is signed with a user's password.
type Signatures struct {
	Required bool   // at the listeners for RocketMQ's clients
	KeyFile  string // with the keys that encrypt the passwords. Without it none are kept, and no signature fits
}

// maxKeyFile bounds what is read of the file.
const maxKeyFile = 64 << 10

func (s *Signatures) validate() error {
	if s.Required && s.KeyFile == "" {
		return errors.New("authenticationEnabled is true, and no signature could be checked without the users' passwords: rocketmq.password.key.file names the key that keeps them encrypted")
	}
	return nil
}

// keys reads the file; nil if there is none.
func (s *Signatures) keys(fs vfs.FS) (*passwords.Keys, error) {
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

// mustSign says whether clients of a listener have to. Our own tools may come by those for Kafka's clients, which have logins of their own.
func (o *Options) mustSign(listener string) bool {
	return o.Signatures.Required && listener != image.APIListener && !slices.ContainsFunc(o.Listeners, func(l Listener) bool { return l.Name == listener && l.Protocol == Kafka })
}
