package broker

import "errors"

// checkpointForSalvage runs at a clean stop. It checkpoints the logs that have no healthy peer, so that `duolog log
// repair` knows the effect of every entry. Without the checkpoint, the node still starts.
func (b *Broker) checkpointForSalvage() {
	if b.shards == nil || b.Err() != nil {
		return
	}
	err := b.meta.CheckpointForSalvage()
	for _, store := range *b.shards.open.Load() {
		err = errors.Join(err, store.Log().CheckpointForSalvage())
	}
	if err != nil {
		b.log.Warn("checkpoint at shutdown failed", "err", err)
	}
}
