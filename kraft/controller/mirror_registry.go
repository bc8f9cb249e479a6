package controller

import (
	"math"

	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/kraft/internal/enc"
)

// ReservedSchemaIDs is the number of ids that each context skips when a mirror stops copying a registry. The source may
// have assigned ids that were never copied or are deleted, and it assigns more if a client still uses it.
const ReservedSchemaIDs = 1_000_000

// PutMirrorRegistry sets the schema registry of a mirror's source. Its result is nil.
type PutMirrorRegistry struct {
	Mirror MirrorRef
	Source image.MirrorSource
}

// Kind implements Command.
func (*PutMirrorRegistry) Kind() Kind { return KindPutMirrorRegistry }

func (c *PutMirrorRegistry) fields(e *enc.Codec) {
	c.Mirror.fields(e)
	image.RegistrySourceFields(e, &c.Source)
}

func (c *PutMirrorRegistry) decide(d *draft) any {
	m, err := findMirror(d.img, c.Mirror.Name, c.Mirror.ID)
	if err != nil {
		return err
	}
	if len(c.Source.Addresses) == 0 {
		return reject(ErrInvalidRequest, "the schema registry needs a URL")
	}
	if other, ok := d.img.RegistryMirror(); ok && other.Name != m.Name && m.State != image.Promoted {
		return reject(ErrMirrorState, "mirror %q already copies a schema registry, and only one mirror can", other.Name)
	}
	d.put(&image.MirrorRegistry{Mirror: m.Name, Source: c.Source})
	return nil
}

// releaseRegistry follows a change of a mirror, of which before is the previous state. If the mirror has stopped
// copying a registry, it reserves the ids that the source may assign.
func (d *draft) releaseRegistry(before *image.Mirror) {
	r, ok := d.img.MirrorRegistry(before.Name)
	if !ok {
		return
	}
	after, exists := d.img.Mirror(before.Name)
	if !exists {
		d.put(image.Remove(r))
	}
	if before.State == image.Promoted || exists && after.State != image.Promoted {
		return
	}
	all := d.img.Schemas()
	reserve := func(context string) {
		// A context that is close to the highest id keeps half of its remaining ids.
		last := all.LastID(context)
		d.put(&image.SchemaContext{Name: context, LastID: last + min(ReservedSchemaIDs, (math.MaxInt32-last)/2)})
	}
	reserve(image.DefaultContext)
	for context := range all.Contexts() {
		if context.Name != image.DefaultContext {
			reserve(context.Name)
		}
	}
}
