package broker

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/duolog/duolog/kraft"
)

// Close stops the node: it stops advertising itself to clients, completes in-flight requests, closes the logs and
// unlocks the data directory. It can be called after a failure and more than once.
func (b *Broker) Close() error {
	b.closing.Do(func() { b.closeErr = b.close() })
	return b.closeErr
}

func (b *Broker) close() error {
	var errs []error
	b.health.SetStopping()
	b.forwardStaleRoutes()
	ctx, cancel := context.WithTimeout(context.Background(), b.opts.DrainTimeout)
	defer cancel()
	if b.meta != nil && b.Err() == nil {
		b.fenceForShutdown(ctx)
	}
	if b.shards != nil && b.peers != nil && b.Err() == nil {
		b.shards.HandOver(ctx)
	}
	// Without a quorum the steps above can use up their time. Connections still need theirs.
	ctx, cancel = context.WithTimeout(context.Background(), b.opts.DrainTimeout)
	defer cancel()
	if b.api != nil {
		b.api.close(ctx)
	}
	context.AfterFunc(ctx, b.stopSpaceWaits) // a connection may be blocked in an inline round of a log
	b.listeners.Close(ctx)
	if b.fronts != nil {
		b.fronts.close()
	}
	b.stop()
	b.running.Wait()
	b.listeners.CloseShardPorts()
	b.checkpointForSalvage()
	if b.shards != nil {
		errs = append(errs, b.shards.Close())
	}
	if b.remote != nil {
		b.remote.Close()
	}
	if b.meta != nil {
		errs = append(errs, b.meta.Close())
	}
	if b.peers != nil {
		b.peers.Close()
	}
	if b.http != nil {
		errs = append(errs, b.http.Close())
	}
	return errors.Join(append(errs, b.dirs.Unlock())...)
}

// hideShare limits fencing to a fifth of the drain timeout, because the metadata quorum may already have stopped.
const hideShare = 5

// fenceForShutdown removes this node from the metadata that clients see.
func (b *Broker) fenceForShutdown(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, b.opts.DrainTimeout/hideShare)
	defer cancel()
	err := b.meta.Hide(ctx)
	if err == nil || errors.Is(err, kraft.ErrNotRegistered) {
		return
	}
	level := b.shutdownLevel()
	if ctx.Err() != nil {
		// When all nodes stop together, the timeout can expire before this node notices that the quorum is gone.
		level = slog.LevelInfo
	}
	b.log.Log(ctx, level, "failed to fence this node before shutdown", "err", err)
}

// shutdownLevel returns the log level for a failed shutdown step that needs other nodes. Such a failure is expected
// when the whole cluster shuts down.
func (b *Broker) shutdownLevel() slog.Level {
	if b.meta.QuorumReachable() {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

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
		for _, store := range b.shards.Stores() {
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
