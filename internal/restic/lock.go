package restic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
)

const (
	lockRefresh = 5 * time.Minute
	// lockLost is the age at which the holder of a lock stops. The rest of lockStale allows for clock skew.
	lockLost  = 20 * time.Minute
	lockStale = 30 * time.Minute
	// lockFuture is how far ahead a lock may be dated. A wrong clock must not leave a lock that lasts for years.
	lockFuture = 24 * time.Hour
	// Muster's exclusive locks have shorter times, because they block backups. Such a lock is abandoned once a waiting
	// process has seen no refresh for pruneAbandoned, which does not depend on the holder's clock.
	pruneRefresh   = 10 * time.Second
	pruneLost      = 45 * time.Second
	pruneAbandoned = 90 * time.Second
	// hostSuffix marks Muster's locks. restic tests a lock of its own host by sending SIGHUP to the process, so the
	// hostname must differ.
	hostSuffix = " (Muster)"
	// unlockTimeout bounds the removal of a lock once the caller's context has ended.
	unlockTimeout = 5 * time.Second
)

var errLockLost = errors.New("the repository's lock could not be refreshed in time")

// lockMode is the purpose of a lock.
type lockMode int

const (
	reading lockMode = iota // shared, and never waits
	writing                 // shared
	pruning                 // exclusive
)

type lockFile struct {
	Time      time.Time `json:"time"`
	Exclusive bool      `json:"exclusive"`
	Hostname  string    `json:"hostname"`
	Username  string    `json:"username"`
	PID       int       `json:"pid"`
}

// Shared runs fn under a lock that prevents pruning. The context of fn ends if the lock is lost. Shared takes
// 90 seconds to remove the lock of a server that was killed while pruning. It first repairs a repository that has a
// mark, so that fn cannot build on known damage.
func (r *Repository) Shared(ctx context.Context, fn func(context.Context) error) error {
	return r.locked(ctx, writing, func(ctx context.Context) error {
		if err := r.repairMarked(ctx); err != nil {
			return fmt.Errorf("repair the repository: %w", err)
		}
		return fn(ctx)
	})
}

// Reading is like Shared for a function that only reads. If the lock cannot be taken, fn runs without it: a
// read-only or full destination, or the lock of a destroyed server, must not prevent a restore. Reading marks the
// damage that fn reports.
func (r *Repository) Reading(ctx context.Context, fn func(context.Context) error) error {
	ran := false
	lockErr := r.locked(ctx, reading, func(ctx context.Context) error {
		ran = true
		err := fn(ctx)
		r.readopt(ctx, err)
		return err
	})
	if ran {
		return r.marking(ctx, lockErr)
	}
	err := fn(ctx)
	if errors.Is(err, ErrDamaged) && errors.Is(lockErr, ErrLocked) {
		return lockErr // Pruning may have moved the data.
	}
	return r.marking(ctx, err)
}

func (r *Repository) locked(ctx context.Context, mode lockMode, fn func(context.Context) error) error {
	exclusive, refresh, limit := mode == pruning, lockRefresh, lockLost
	if exclusive {
		refresh, limit = pruneRefresh, pruneLost
	}
	caller := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	lost := time.AfterFunc(limit, func() { cancel(errLockLost) })
	defer lost.Stop()
	held, err := r.saveLock(ctx, exclusive)
	if err != nil {
		return err
	}
	defer func() { r.removeLock(caller, held) }()
	// Of two processes that each save a lock and then list the locks, at least one sees the other.
	if err := r.checkLocks(ctx, held, mode); err != nil {
		return err
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for ticks := time.Tick(refresh); ; {
			if _, err := receive(ctx, ticks); err != nil {
				return
			}
			start := time.Now()
			if next, err := r.saveLock(ctx, exclusive); err == nil {
				lost.Reset(limit - time.Since(start))
				r.removeLock(ctx, held)
				held = next
			}
		}
	}()
	err = fn(ctx)
	cancel(nil)
	<-stopped
	if err != nil && errors.Is(context.Cause(ctx), errLockLost) {
		return errLockLost
	}
	return err
}

func (r *Repository) saveLock(ctx context.Context, exclusive bool) (ID, error) {
	host, _ := os.Hostname() // The name is only informative.
	return r.saveJSON(ctx, locksDir, lockFile{
		Time: time.Now(), Exclusive: exclusive, Hostname: host + hostSuffix, Username: username, PID: os.Getpid(),
	})
}

func (r *Repository) removeLock(ctx context.Context, id ID) {
	if ctx.Err() == nil {
		err := r.remove(ctx, locksDir, id)
		if err == nil || ctx.Err() == nil {
			return // A lock that remains becomes stale.
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	_ = r.remove(ctx, locksDir, id)
}

// checkLocks fails if another lock conflicts, and removes stale locks.
func (r *Repository) checkLocks(ctx context.Context, own ID, mode lockMode) error {
	for range 5 {
		files, err := r.list(ctx, locksDir)
		if err != nil {
			return err
		}
		delete(files, own)
		replaced := false
		for id := range files {
			var l lockFile
			switch err := r.loadJSON(ctx, locksDir, id, &l); {
			case errors.Is(err, fs.ErrNotExist):
				replaced = true // Its successor may be missing from the list.
			case errors.Is(err, ErrDamaged):
				// It has no time, and would otherwise block the repository permanently.
			case err != nil:
				return err
			case time.Since(l.Time) > lockStale, time.Until(l.Time) > lockFuture:
				r.removeLock(ctx, id)
			case mode == writing && l.Exclusive && strings.HasSuffix(l.Hostname, hostSuffix):
				if err := r.outwait(ctx, id); err != nil {
					return err
				}
				replaced = true
			case mode == pruning || l.Exclusive:
				return fmt.Errorf("%w by process %d on %.80q; if that process has ended, the lock expires at %s",
					ErrLocked, l.PID, l.Hostname, l.Time.Add(lockStale).UTC().Format(time.RFC3339))
			}
		}
		if !replaced {
			return nil
		}
	}
	return ErrLocked
}

// outwait waits until an exclusive lock of Muster is gone, and removes the lock if it is abandoned. A refresh replaces
// the lock's file.
func (r *Repository) outwait(ctx context.Context, id ID) error {
	for end, ticks := time.Now().Add(pruneAbandoned), time.Tick(time.Second); time.Now().Before(end); {
		if _, err := receive(ctx, ticks); err != nil {
			return err
		}
		files, err := r.list(ctx, locksDir)
		if _, held := files[id]; err != nil || !held {
			return err
		}
	}
	return r.remove(ctx, locksDir, id)
}
