package tiering

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/duolog/duolog/internal/objectstore"
)

// A restored cluster reads objects that the original may rewrite and then delete, even if both keep the records for
// ever. It therefore lists them in a claim, which the original's collector respects until it expires.

const (
	maxClaimBytes = 1 << 30
	// claimSweeps is the number of sweeps after which a claim is renewed.
	claimSweeps = 6
)

type claim struct {
	UntilMs int64    `json:"until_ms"`
	Objects []string `json:"objects"`
}

func claimPrefix(history string) string { return "claims/" + history + "/" }

// renewClaims writes the cluster's claims on the objects of its earlier histories.
func (c *Collector) renewClaims(ctx context.Context, needed map[string]*need, o SweepOptions) error {
	renewal := claimSweeps * c.Delay
	if len(c.Histories) == 1 || o.ClaimFor <= 0 || time.Since(c.claimed) < renewal {
		return nil
	}
	byHistory := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		byHistory[historyOf(name)] = append(byHistory[historyOf(name)], name)
	}
	until := o.Now.Add(max(o.ClaimFor, 2*renewal))
	for _, history := range c.Histories[1:] {
		name := claimPrefix(history) + c.Histories[0]
		data, err := json.Marshal(claim{until.UnixMilli(), byHistory[history]})
		if len(byHistory[history]) == 0 {
			err = c.Store.Delete(ctx, []string{name})
		} else if err == nil {
			err = c.Store.Put(ctx, name, data)
		}
		if err != nil {
			return err
		}
	}
	c.claimed = time.Now()
	return nil
}

// dropClaimed removes the objects that other clusters claim from due, and returns the expired claims.
func (c *Collector) dropClaimed(
	ctx context.Context, histories []string, due map[string]int64, now time.Time,
) (expired []string, err error) {
	for i := 0; i < len(histories) && len(due) > 0; i++ {
		objects, err := objectstore.All(ctx, c.Store, claimPrefix(histories[i]))
		if err != nil {
			return nil, err
		}
		for _, object := range objects {
			// Earlier histories are swept only once their other clusters are gone.
			if slices.Contains(c.Histories, path.Base(object.Name)) || path.Ext(object.Name) != "" {
				continue
			}
			var held claim
			data, err := objectstore.Read(ctx, c.Store, object, maxClaimBytes)
			if err != nil {
				return nil, err
			}
			if err := json.Unmarshal(data, &held); err != nil {
				return nil, fmt.Errorf("claim %s is corrupt; delete it if its cluster is gone: %w", object.Name, err)
			}
			if held.UntilMs < now.UnixMilli() {
				expired = append(expired, object.Name)
				continue
			}
			for _, name := range held.Objects {
				delete(due, name)
			}
		}
	}
	return expired, nil
}
