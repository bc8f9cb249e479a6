package broker

import (
	"errors"
	"time"
)

// salvageCheckpointTimeout bounds the wait for checkpoints at shutdown: on a full disk they wait for space.
const salvageCheckpointTimeout = 5 * time.Second

// checkpointForSalvage runs at a clean stop. It checkpoints the logs that have no healthy peer, so that `duolog log
// repair` knows the effect of every entry. Without the checkpoint, the node still starts.
func (b *Broker) checkpointForSalvage() {
	if b.shards == nil || b.Err() != nil {
		return
	}
	done := make(chan error, 1)
	go func() { // ends at the latest when the logs are closed
		err := b.meta.CheckpointForSalvage()
		for _, store := range *b.shards.open.Load() {
			err = errors.Join(err, store.Log().CheckpointForSalvage())
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			b.log.Warn("checkpoint at shutdown failed", "err", err)
		}
	case <-time.After(salvageCheckpointTimeout):
		b.log.Warn("checkpoint at shutdown timed out", "timeout", salvageCheckpointTimeout)
	}
}
