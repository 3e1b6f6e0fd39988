package replica

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

const (
	// purgeRetry is the delay after a failed purge.
	purgeRetry = 5 * time.Second
	// purgeTimeout limits the wait for the log to start a new segment.
	purgeTimeout = 30 * time.Second
	// purgeGrace gives followers time to fetch entries before they are compacted, so that they need no
	// snapshot.
	purgeGrace = time.Second
)

// purge rotates the key on request, and removes all data written before the current key, whether unencrypted
// or under an older key. The key file records whether such data exists. Every step is idempotent, so a
// restarted process repeats them all.
type purge struct {
	replica   *Replica
	lastError atomic.Pointer[string] // error of the last attempt

	key *keyring.Key // the key of the segments from ID fresh on
	// fresh is the ID of the first log segment without older data.
	fresh uint64
}

func (p *purge) run(ctx context.Context) error {
	for p.replica.storage.keys != nil && ctx.Err() == nil {
		store, delay := p.replica.config.Store, checkInterval
		revision, encrypted := store.View().Revision(), p.replica.storage.keys.Ring.Current() != nil
		if err := p.reconcile(ctx); err == nil {
			p.lastError.Store(nil)
			if encrypted { // only a request in the state leads to another key
				store.WaitChange(ctx, encryptionTable, revision)
				continue
			}
		} else if ctx.Err() == nil {
			delay = purgeRetry
			text := err.Error()
			if was := p.lastError.Swap(&text); was == nil || *was != text {
				p.replica.config.Logger.Warn("removing data from before the current encryption key failed; "+
					"the server needs a leader, and free space for a snapshot", "error", err)
			}
		}
		wait.Sleep(ctx, delay)
	}
	return nil
}

// reconcile rotates and purges if needed. Usually there is nothing to do.
func (p *purge) reconcile(ctx context.Context) error {
	r, v := p.replica, p.replica.storage.keys
	if key, asked := v.Ring.Current(), requestedRotation(r.config.Store.View()); key != nil && asked > key.Rotation {
		if err := v.Rotate(asked); err != nil {
			return err
		}
	}
	key, clear, older := v.Ring.Progress()
	if !clear && !older {
		return nil
	}
	if err := CheckDiskSpace(r.config.Dir); err != nil {
		return err
	}
	if err := p.remove(ctx, key); err != nil {
		return err
	}
	if a := r.fsm.attachment.Load(); a != nil {
		if err := (*a).Reencrypt(ctx); err != nil {
			return err
		}
	}
	if err := v.Retire(); err != nil {
		return err
	}
	r.config.Logger.Info("log and snapshots are encrypted with a new key", "key", key.ID.String())
	return nil
}

// remove deletes all log segments and snapshots written before key.
func (p *purge) remove(ctx context.Context, key *keyring.Key) error {
	r, s := p.replica, p.replica.storage
	if p.key != key {
		fresh, err := s.logs.SealSegments()
		if err != nil {
			return err
		}
		p.key, p.fresh = key, fresh
	}
	first, err := p.advance(ctx)
	if err != nil {
		return fmt.Errorf("start a new log segment: %w", err)
	}
	if len(r.Members()) > 1 {
		wait.Sleep(ctx, purgeGrace)
	}
	if !s.files.Covers(first, key.ID) {
		if err := r.raft.Snapshot().Error(); err != nil {
			return fmt.Errorf("take snapshot: %w", err)
		}
		if !s.files.Covers(first, key.ID) {
			return errors.New("the newest snapshot is not the one that was just taken")
		}
	}
	// Compact the log last. Raft may still be finishing the snapshot, whose name is then not yet durable.
	if err := s.files.KeepOnly(key.ID); err != nil {
		return err
	}
	return s.logs.DropSegments(p.fresh, first)
}

// advance appends empty transactions until the first entry of the new segments is applied, and returns its
// index. That entry survives compaction, because Raft matches a follower's log by an entry that both sides
// have.
func (p *purge) advance(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, purgeTimeout)
	defer cancel()
	for r := p.replica; ; {
		view, err := r.Read(ctx)
		if err != nil {
			return 0, err
		}
		first, err := r.storage.logs.FirstIndexFrom(p.fresh)
		if err != nil || (first > 0 && view.Index() >= first) {
			return first, err
		}
		if _, err := r.Apply(ctx, &storev1.Transaction{}); err != nil {
			return 0, err
		}
	}
}
