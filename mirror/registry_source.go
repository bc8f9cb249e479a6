package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/registry/schemasync"
	"github.com/duolog/duolog/service/fault"
)

// bearerMechanism marks a stored password that is a token.
const bearerMechanism = "BEARER"

// sealRegistry validates the connection settings of a registry, and returns their stored form.
func (s *Service) sealRegistry(id image.UUID, in *mirrorapi.Registry) (out image.MirrorSource, err error) {
	// The rules and the encryption are those of the source's brokers.
	given := mirrorapi.Source{
		Protocol: mirrorapi.Kafka, User: in.User, Password: in.Password, TLSInsecure: in.TLSInsecure, CA: in.CA,
		Certificate: in.Certificate, Key: in.Key,
	}
	var urls []string
	for _, address := range in.URLs {
		plain, credentials, err := schemasync.ParseURL(address)
		if err != nil || len(plain) > image.MaxMirrorText {
			return out, invalid("the schema registry's address must be a URL such as http://host:8081")
		}
		if credentials != nil {
			password, _ := credentials.Password()
			given.User, given.Password = cmp.Or(given.User, credentials.Username()), cmp.Or(given.Password, password)
		}
		u, _ := url.Parse(plain) // validated above
		hasTLSSettings := in.TLSInsecure || in.CA+in.Certificate+in.Key != ""
		if u.Scheme == "http" && hasTLSSettings {
			return out, invalid("the schema registry has TLS settings, so its URLs must begin with https://")
		}
		given.TLS = given.TLS || u.Scheme == "https"
		given.Addresses = append(given.Addresses, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
		urls = append(urls, plain)
	}
	if in.Token != "" {
		if given.User != "" {
			return out, invalid("the schema registry takes a user or a token, not both")
		}
		given.User = "token"
		given.Password = in.Token
		given.Mechanism = bearerMechanism
	}
	if out, err = s.sealSource(id, &given); err != nil {
		return out, invalid("schema registry: %v", err)
	}
	out.Protocol, out.Addresses = image.ByBroker, urls
	return out, nil
}

// registryClient is a client of a source's registry.
type registryClient struct {
	*schemasync.Client
	close func()
}

func (s *Service) openRegistry(m *image.Mirror, from *image.MirrorSource) (*registryClient, error) {
	hidden, err := s.openSecrets(m.ID, from)
	if err != nil {
		return nil, err
	}
	config, err := tlsConfig(from, hidden)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		TLSClientConfig: config, TLSHandshakeTimeout: dialTimeout, MaxIdleConnsPerHost: schemasync.ParallelReads,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return s.dial(ctx, address, nil)
		},
	}
	c := &schemasync.Client{URLs: from.Addresses, Transport: transport, User: from.User, Password: hidden.Password}
	if from.Mechanism == bearerMechanism {
		c.Token = hidden.Password
	}
	return &registryClient{c, transport.CloseIdleConnections}, nil
}

// registryPreflightTimeout leaves time for the check of the source's brokers.
const registryPreflightTimeout = 8 * time.Second

// preflightRegistry compares a registry with the one here. img must contain the mirror. It returns the command that
// adds the registry to the mirror, what it would copy, and the conflicts.
func (s *Service) preflightRegistry(
	ctx context.Context, img *image.Image, m *image.Mirror, in *mirrorapi.Registry,
) (cmd *controller.PutMirrorRegistry, status *mirrorapi.RegistryStatus, conflicts []string, err error) {
	cmd = &controller.PutMirrorRegistry{Mirror: controller.RefOf(m)}
	if err := controller.Allowed(img, uint8(cmd.Kind()), 1); err != nil {
		return nil, nil, nil, fault.New(fault.Illegal, "%v", err)
	}
	if cmd.Source, err = s.sealRegistry(m.ID, in); err != nil {
		return nil, nil, nil, err
	}
	if _, result := controller.Decide(img, cmd, 0); isError(result) {
		return nil, nil, nil, result.(error)
	}
	source, err := s.readRegistryOnce(ctx, m, &cmd.Source)
	if err != nil {
		return nil, nil, nil, invalid("cannot read the schema registry at %s: %v; check its URL, TLS settings and "+
			"credentials", fault.Clip(strings.Join(cmd.Source.Addresses, ",")), err)
	}
	if source == nil {
		return cmd, &mirrorapi.RegistryStatus{URLs: cmd.Source.Addresses, Warnings: []string{
			"the schema registry is too large to compare now; duolog mirror status reports its conflicts",
		}}, nil, nil
	}
	target := schemasync.SnapshotOf(img.Schemas())
	pass := registryPass{source: source, differences: schemasync.Compare(source, target, "")}
	for _, d := range pass.differences {
		if d.Kind == schemasync.Conflict {
			conflicts = append(conflicts, d.Text)
		}
	}
	return cmd, pass.status(m, &cmd.Source), conflicts, nil
}

// readRegistryOnce returns nil if the registry responds, but cannot be read within registryPreflightTimeout.
func (s *Service) readRegistryOnce(
	ctx context.Context, m *image.Mirror, from *image.MirrorSource,
) (*schemasync.Snapshot, error) {
	client, err := s.openRegistry(m, from)
	if err != nil {
		return nil, err
	}
	defer client.close()
	ctx, cancel := context.WithTimeout(ctx, registryPreflightTimeout)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		return nil, err
	}
	source, err := client.Read(ctx, nil, nil)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, nil
	}
	return source, err
}

// planRegistry adds the registry of a new mirror to its preflight report. It returns a nil command if there is none.
func (s *Service) planRegistry(
	ctx context.Context, img *image.Image, m *image.Mirror, in *mirrorapi.Registry, p *mirrorapi.Preflight,
) (*controller.PutMirrorRegistry, error) {
	if in == nil {
		return nil, nil
	}
	cmd, status, conflicts, err := s.preflightRegistry(ctx, img, m, in)
	p.Registry, p.Errors = status, clipped(append(p.Errors, conflicts...))
	return cmd, err
}

// attachRegistry completes the creation of a mirror. cmd may be nil.
func (s *Service) attachRegistry(ctx context.Context, cmd *controller.PutMirrorRegistry) error {
	if cmd == nil {
		return nil
	}
	if err := s.propose(ctx, cmd); err != nil {
		return fmt.Errorf("the mirror was created without its schema registry; add it with duolog mirror update "+
			"NAME --schema-registry URL: %w", err)
	}
	return nil
}

// updateRegistry adds a registry to a mirror, or replaces its connection settings. Conflicts become findings.
func (s *Service) updateRegistry(ctx context.Context, img *image.Image, m *image.Mirror, in *mirrorapi.Registry) error {
	if in == nil {
		return nil
	}
	cmd, _, _, err := s.preflightRegistry(ctx, img, m, in)
	if err != nil {
		return err
	}
	return s.propose(ctx, cmd)
}
