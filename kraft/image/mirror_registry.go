package image

import (
	"fmt"

	"github.com/duolog/duolog/kraft/internal/enc"
	"github.com/duolog/duolog/kraft/internal/ordered"
)

// MirrorRegistry is the schema registry of a mirror's source. It is removed with its mirror.
type MirrorRegistry struct {
	Mirror string
	// Source has the registry's URLs as its addresses, and no protocol.
	Source MirrorSource
}

// MirrorRegistry finds the source registry of a mirror.
func (i *Image) MirrorRegistry(mirror string) (*MirrorRegistry, bool) {
	return i.Schemas().sources.Get(ordered.String(mirror))
}

// RegistryMirror returns the mirror that copies a registry and is not promoted yet. There is at most one. While it
// exists, only its source assigns schema ids.
func (i *Image) RegistryMirror() (*Mirror, bool) {
	for r := range i.Schemas().sources.Values() {
		if m, ok := i.Mirror(r.Mirror); ok && m.State != Promoted {
			return m, true
		}
	}
	return nil, false
}

// Kind implements Record.
func (*MirrorRegistry) Kind() Kind { return KindMirrorRegistry }

func (r *MirrorRegistry) key() []byte { return []byte(r.Mirror) }

func (r *MirrorRegistry) fields(e *enc.Codec) { RegistrySourceFields(e, &r.Source) }

// RegistrySourceFields describes the connection to a registry, in its record and in the command that stores it.
func RegistrySourceFields(e *enc.Codec, s *MirrorSource) {
	enc.List(e, &s.Addresses, MaxMirrorAddresses, func(a *string) { enc.String(e, a, MaxMirrorText) })
	enc.Bool(e, &s.TLS)
	enc.Bool(e, &s.TLSInsecure)
	enc.Bool(e, &s.TLSAnyHost)
	enc.String(e, &s.User, MaxMirrorText)
	enc.String(e, &s.Mechanism, MaxMirrorText)
	enc.String(e, &s.CA, MaxMirrorSecretBytes)
	enc.String(e, &s.Secrets, MaxMirrorSecretBytes)
}

// describeMirrorRegistry omits the stored secrets.
func describeMirrorRegistry(r *MirrorRegistry) string {
	s := &r.Source
	return fmt.Sprintf("mirror-registry %q urls=%q tls=%v insecure=%v any-host=%v ca-bytes=%d user=%q mechanism=%q "+
		"secrets=%v", r.Mirror, s.Addresses, s.TLS, s.TLSInsecure, s.TLSAnyHost, len(s.CA), s.User, s.Mechanism,
		s.Secrets != "")
}
