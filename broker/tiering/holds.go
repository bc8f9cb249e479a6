package tiering

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// A hold lists the objects that a backup refers to, wherever the backup is stored. The collector keeps them until the
// hold expires.

const maxHoldBytes = 1 << 30

// Hold protects objects from deletion until a time.
func Hold(ctx context.Context, store objectstore.Store, history string, names map[string]bool, until time.Time) error {
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		_, _ = w.Write([]byte(name + "\n")) // a buffer cannot fail
	}
	_ = w.Close()
	return store.Put(ctx, fmt.Sprintf("%s%016d-%s", holdPrefix(history), until.UnixMilli(), rand.Text()[:8]),
		data.Bytes())
}

// holdExpiry returns the expiry time in a hold's name, or the epoch for any other object, such as a temporary file.
func holdExpiry(name string) time.Time {
	text, _, _ := strings.Cut(path.Base(name), "-")
	ms, _ := strconv.ParseInt(text, 10, 64)
	if strings.HasSuffix(name, ".tmp") {
		ms = 0
	}
	return time.UnixMilli(ms)
}

// eachHeld visits the objects that a hold lists.
func eachHeld(ctx context.Context, store objectstore.Store, hold objectstore.Object, visit func(name string)) error {
	data, err := objectstore.Read(ctx, store, hold, maxHoldBytes)
	if err != nil {
		return err
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		lines := bufio.NewScanner(r)
		for lines.Scan() {
			visit(lines.Text())
		}
		err = lines.Err()
	}
	if err != nil {
		return fmt.Errorf("hold %s is corrupt; delete it to give up the tiered data of its backup: %w", hold.Name, err)
	}
	return nil
}
