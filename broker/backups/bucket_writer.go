package backups

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/duolog/duolog/internal/crc32c"
	"github.com/duolog/duolog/internal/objectstore"
)

// leaseTime is how long a run that has crashed keeps others from deleting unused parts.
const leaseTime = 2 * time.Minute

// bucketWriter uploads the parts that the series does not have yet.
type bucketWriter struct {
	*Bucket
	job            *Job
	series, prefix string

	reusable map[string]Part // by key
	complete map[string]bool // the parts that a complete backup lists
	uploaded int64

	stopLease context.CancelFunc
	renewing  sync.WaitGroup
	leases    []string // owned by the renewing goroutine while that runs
}

func (b *Bucket) newWriter(j *Job) (writer, error) {
	return &bucketWriter{Bucket: b, job: j, stopLease: func() {}}, nil
}

// begin takes the lease, at the first attempt.
func (w *bucketWriter) begin(ctx context.Context, m *Manifest) error {
	if w.prefix != "" {
		return nil
	}
	w.series = m.Series()
	w.prefix = fmt.Sprintf("%s%s/%s-%s/", partPrefix, w.series, m.Time.UTC().Format(TimeLayout), rand.Text()[:8])
	if err := w.renewLease(ctx); err != nil {
		return err
	}
	ctx, w.stopLease = context.WithCancel(ctx)
	w.renewing.Go(func() {
		for pause(ctx, leaseTime/4) == nil {
			_ = w.renewLease(ctx) // publish notices if parts were deleted as a result
		}
	})
	return nil
}

func (w *bucketWriter) renewLease(ctx context.Context) error {
	name := fmt.Sprintf("%s%s%d", w.prefix, leasePrefix, time.Now().Add(leaseTime).UnixMilli())
	older := w.leases
	w.leases = append(w.leases, name)
	if err := w.Store.Put(ctx, name, []byte("\n")); err != nil {
		return err
	}
	if objectstore.DeleteAll(ctx, w.Store, older) == nil {
		w.leases = []string{name}
	}
	return nil
}

// record finds the reusable parts, and deletes the parts of failed runs that are of no use to this one. Failed runs
// therefore leave at most the size of one backup.
func (w *bucketWriter) record(ctx context.Context, m *Manifest) error {
	wanted := map[string]bool{}
	for l, f := range m.files {
		for at, bytes := range f.partRanges {
			wanted[partKey(l, f, at, bytes)] = true
		}
	}
	listed := map[string]Part{} // by object: parts of version 0.2.0 have their key and CRC only in manifests
	keys := map[string]string{}
	w.complete = map[string]bool{}
	s, err := w.survey(ctx, w.series, w.prefix, func(earlier *Manifest) {
		for l, f := range earlier.files {
			at := int64(0)
			for _, p := range f.Parts {
				if key := partKey(l, f, at, p.Bytes); wanted[key] {
					listed[p.Object], keys[p.Object] = p, key
					w.complete[p.Object] = true
				}
				at += int64(p.Bytes)
			}
		}
	})
	if err != nil {
		return err
	}
	own := w.reusable
	w.reusable = map[string]Part{}
	for _, p := range s.parts {
		if wanted[p.key] {
			w.reusable[p.key] = p.Part
		} else if key, ok := keys[p.Object]; ok && p.key == "" {
			w.reusable[key] = listed[p.Object]
		}
	}
	maps.DeleteFunc(own, func(_ string, p Part) bool { return !strings.HasPrefix(p.Object, w.prefix) })
	maps.Copy(w.reusable, own)

	inUse := map[string]bool{}
	addParts(inUse, m)
	names := w.deletable(s, func(p *listedPart) bool {
		unknownYet := strings.HasPrefix(p.key, objectKeyPrefix) && m.log(ObjectsLog) == nil
		return inUse[p.Object] || w.reusable[p.key].Object == p.Object || unknownYet
	})
	if err := objectstore.DeleteAll(ctx, w.Store, names); err != nil && ctx.Err() == nil {
		w.job.Warn(fmt.Sprintf("cannot delete the parts of failed attempts: %v", err))
	}
	return ctx.Err()
}

func (w *bucketWriter) reset(l *Log) error {
	for i := range l.Files {
		l.Files[i].Parts = nil
	}
	return nil
}

func (w *bucketWriter) put(ctx context.Context, l *Log, f *File, read readFunc, reuse bool) (r reused, err error) {
	f.Parts, f.CRC = nil, 0
	for at, bytes := range f.partRanges {
		key := partKey(l, f, at, bytes)
		p, found := w.reusable[key]
		if reuse && found && p.Bytes == bytes {
			r.any = true
			if w.complete[p.Object] {
				r.from = path.Join(l.Log, f.Name)
			}
			f.Parts = append(f.Parts, p)
			continue
		}
		data, err := readAll(read, at, at+int64(bytes)) // not a shared buffer: a failed request may still read it
		if err != nil {
			return reused{}, err
		}
		p = Part{Bytes: bytes, CRC: crc32c.Sum(data)}
		p.Object = fmt.Sprintf("%s%s-%08x", w.prefix, key, p.CRC)
		if err := w.Store.Put(ctx, p.Object, data); err != nil {
			return reused{}, err
		}
		w.uploaded += int64(bytes)
		w.reusable[key] = p
		f.Parts = append(f.Parts, p)
		f.CRC = crc32c.Update(f.CRC, data)
	}
	if r.any {
		f.CRC = 0
	}
	return r, nil
}

func (w *bucketWriter) drop(l *Log, f *File) {
	for at, bytes := range f.partRanges {
		delete(w.reusable, partKey(l, f, at, bytes))
	}
}

func (w *bucketWriter) sync(*Log) error { return nil }

// publish writes the manifest, and then makes sure that no part was deleted since its verification. A run without a
// valid lease, or one of version 0.2.0, could have done that.
func (w *bucketWriter) publish(ctx context.Context, m *Manifest, result *Result) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	result.Name = m.Time.UTC().Format(TimeLayout) + "-" + w.series
	result.Copied = w.uploaded
	name := manifestName(result.Name)
	if err := w.Store.Put(ctx, name, data); err != nil {
		return err
	}
	missing := map[string]bool{}
	addParts(missing, m)
	err = objectstore.Walk(ctx, w.Store, partPrefix+w.series+"/", func(o objectstore.Object) error {
		delete(missing, o.Name)
		return nil
	})
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("%d parts were deleted while the backup was running; take it again", len(missing))
		err = errors.Join(err, w.Store.Delete(ctx, []string{name}))
	}
	return err
}

func (w *bucketWriter) close(ctx context.Context) {
	w.stopLease()
	w.renewing.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), noticeTimeout)
	defer cancel()
	_ = objectstore.DeleteAll(ctx, w.Store, w.leases) // otherwise they expire
}
