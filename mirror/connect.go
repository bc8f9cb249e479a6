package mirror

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/auth/certificates"
	"github.com/duolog/duolog/internal/pattern"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/mirror/kafkasource"
	"github.com/duolog/duolog/mirror/rocketsource"
	"github.com/duolog/duolog/mirror/source"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/service/fault"
)

// dialTimeout limits connecting to the source, including the TLS handshake.
const dialTimeout = 5 * time.Second

// secrets is the plaintext of image.MirrorSource.Secrets.
type secrets struct {
	Password            string `json:"password,omitempty"`
	CAPassword          string `json:"caPassword,omitempty"`
	Certificate         string `json:"certificate,omitempty"`
	CertificatePassword string `json:"certificatePassword,omitempty"`
	Key                 string `json:"key,omitempty"`
	KeyPassword         string `json:"keyPassword,omitempty"`
}

// secretsOwner binds encrypted secrets to a mirror, so that they cannot be opened as those of another, or as the
// password of a user.
func secretsOwner(id image.UUID) string { return "\x00mirror " + image.FormatUUID(id) }

var protocols = map[string]image.Origin{mirrorapi.Kafka: image.ByKafka, mirrorapi.RocketMQ: image.ByRocketMQ}

// sealSource validates connection settings and returns their stored form.
func (s *Service) sealSource(id image.UUID, in *mirrorapi.Source) (out image.MirrorSource, err error) {
	out = image.MirrorSource{
		Protocol: protocols[in.Protocol], Addresses: in.Addresses, TLSInsecure: in.TLSInsecure,
		TLSAnyHost: in.TLSAnyHost, CA: in.CA, User: in.User, Mechanism: strings.ToUpper(in.Mechanism),
		TLS: in.TLS || in.TLSInsecure || in.TLSAnyHost || in.CA+in.Certificate+in.Key != "",
	}
	hidden := secrets{in.Password, in.CAPassword, in.Certificate, in.CertificatePassword, in.Key, in.KeyPassword}
	switch {
	case out.Protocol == image.ByBroker:
		return out, invalid("the source's protocol is %q; use kafka or rocketmq", fault.Clip(in.Protocol))
	case len(in.Addresses) == 0 || len(in.Addresses) > image.MaxMirrorAddresses:
		return out, invalid("the source needs 1 to %d addresses", image.MaxMirrorAddresses)
	case (in.User == "") != (in.Password == ""):
		return out, invalid("the source's user and password must be given together")
	case hidden != secrets{} && s.Guard.Passwords == nil:
		return out, invalid("the source's secrets are stored encrypted, which requires a key: set " +
			"rocketmq.password.key.file on all nodes")
	case hidden != secrets{}:
		text, _ := json.Marshal(hidden) // strings always encode
		out.Secrets = s.Guard.Passwords.Seal(secretsOwner(id), string(text))
	}
	for _, address := range in.Addresses {
		if _, port, err := net.SplitHostPort(address); err != nil || port == "" || len(address) > image.MaxMirrorText {
			return out, invalid("source address %q must be host:port", fault.Clip(address))
		}
	}
	if max(len(out.CA), len(out.Secrets)) > image.MaxMirrorSecretBytes ||
		max(len(out.User), len(out.Mechanism)) > image.MaxMirrorText {
		return out, invalid("the source's certificates are limited to %d bytes, and its user name to %d",
			image.MaxMirrorSecretBytes, image.MaxMirrorText)
	}
	return out, nil
}

func invalid(format string, args ...any) error { return fault.New(fault.Invalid, format, args...) }

// open returns a client of a mirror's source.
func (s *Service) open(m *image.Mirror) (source.Source, error) {
	c, err := s.sourceConfig(m)
	if err != nil {
		return nil, err
	}
	if m.Source.Protocol == image.ByRocketMQ {
		return rocketsource.New(c), nil
	}
	return kafkasource.New(c)
}

func (s *Service) sourceConfig(m *image.Mirror) (source.Config, error) {
	hidden, err := s.openSecrets(m.ID, &m.Source)
	if err != nil {
		return source.Config{}, err
	}
	config, err := tlsConfig(&m.Source, hidden)
	if err != nil {
		return source.Config{}, err
	}
	c := source.Config{
		Addresses: m.Source.Addresses, User: m.Source.User, Password: hidden.Password, Mechanism: m.Source.Mechanism,
		ClientID: "duolog-mirror-" + m.Name, Clusters: clustersOf(m),
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return s.dial(ctx, address, config) },
	}
	return c, nil
}

func (s *Service) openSecrets(id image.UUID, from *image.MirrorSource) (*secrets, error) {
	var hidden secrets
	if from.Secrets != "" {
		text, ok := s.Guard.Passwords.Open(secretsOwner(id), from.Secrets)
		if !ok || json.Unmarshal([]byte(text), &hidden) != nil {
			return nil, fmt.Errorf("node %d cannot decrypt the source's secrets: give it the same "+
				"rocketmq.password.key.file as the other nodes, or set them again with duolog mirror update", s.ID())
		}
	}
	return &hidden, nil
}

func (s *Service) dial(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := s.Dial(ctx, address)
	if err != nil || config == nil {
		return conn, err
	}
	config = config.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address) // it was dialed
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // the handshake error takes precedence
		return nil, fmt.Errorf("TLS handshake with %s: %w", address, err)
	}
	return secured, nil
}

// tlsConfig returns nil for a source without TLS.
func tlsConfig(from *image.MirrorSource, hidden *secrets) (*tls.Config, error) {
	if !from.TLS {
		return nil, nil
	}
	text := func(name, content, password string) certificates.Text {
		if content == "" {
			return certificates.Text{}
		}
		if store, err := base64.StdEncoding.DecodeString(content); err == nil {
			content = string(store)
		}
		return certificates.Text{Source: name, Text: content, Password: password}
	}
	if hidden.Key != "" && hidden.Certificate == "" {
		return nil, errors.New("the client key for the source requires a client certificate")
	}
	c := certificates.Credentials{
		Authorities: text("the source's CA", from.CA, hidden.CAPassword),
		Chain:       text("the client certificate", hidden.Certificate, hidden.CertificatePassword),
		Key:         text("the client key", cmp.Or(hidden.Key, hidden.Certificate), hidden.KeyPassword),
	}
	config, err := c.ClientConfig()
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify = from.TLSInsecure
	if from.TLSAnyHost && !from.TLSInsecure {
		certificates.AcceptAnyHost(config)
	}
	return config, nil
}

// matcher returns a function that reports whether a name is listed or matches a pattern. It matches nothing if both
// are empty.
func matcher(names []string, expression string) (func(string) bool, error) {
	listed := map[string]bool{}
	for _, name := range names {
		listed[name] = true
	}
	if expression == "" {
		return func(name string) bool { return listed[name] }, nil
	}
	p, err := pattern.Compile(expression)
	if err != nil {
		return nil, invalid("topic pattern %q: %v", fault.Clip(expression), err)
	}
	return func(name string) bool { return listed[name] || p.Matches(name) }, nil
}

// selectsAll reports whether a mirror selects every topic that it does not exclude.
func selectsAll(m *image.Mirror) bool { return len(m.Topics) == 0 && m.Pattern == "" }

// selectionOf returns the topics that a mirror selects, including all that it has already copied.
func selectionOf(img *image.Image, m *image.Mirror) (*source.Selection, error) {
	names, promoted := append([]string{}, m.Topics...), false
	for t := range img.MirrorTopics(m.Name) {
		names = append(names, t.SourceName)
		promoted = promoted || hasEnded(t)
	}
	slices.Sort(names)
	includes, err := matcher(names, m.Pattern)
	if err != nil {
		return nil, err
	}
	if selectsAll(m) {
		includes = func(string) bool { return true }
	}
	excludes, err := matcher(nil, m.Exclude)
	return &source.Selection{
		Includes: includes, Excludes: excludes, Named: slices.Compact(names),
		Open: len(m.Topics) == 0 || m.Pattern != "", Promoted: promoted,
	}, err
}
