package autobackup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/text/clip"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// attemptTimeout limits a backup of the state with its test restore.
	attemptTimeout = time.Hour
	// interimAfter is how long the volumes may delay a backup of the state.
	interimAfter = 5 * time.Minute
	// leaseDuration is how long a dead server's lease blocks the others.
	leaseDuration = time.Minute
	// progressInterval is how often the lease is renewed while it may report progress.
	progressInterval = 3 * time.Second
	// maxErrorSize limits a stored error, in bytes. It may contain a remote server's response.
	maxErrorSize = 600
	// maxFiles limits the files recorded in the state while pruning fails.
	maxFiles = 2 * maxKeep
)

// attempt acquires the lease, runs a task and records the result.
func (s *Service) attempt(ctx context.Context, p record[destination], task task, request uint64) error {
	p.value.Began = time.Now()
	p.value.By = s.config.Name
	p.value.Open = true
	p.value.requested = request > p.value.Served
	p.value.Served = max(p.value.Served, request)
	p.value.Failures++
	p.value.ByAge = true
	if _, err := s.apply(ctx, p.put(), s.acquire(record[lease]{key: leaseKey})); err != nil {
		return err
	}
	s.timeline.now(p.value, time.Now(), s.clock.Uptime())
	superseded := s.whileLeased(ctx, func(work context.Context) { s.work(work, &p, task) })
	if ctx.Err() != nil || superseded {
		return nil // The attempt stays open, and is retried.
	}
	p.value.Open = false
	p.value.Files = p.value.Files[:min(len(p.value.Files), maxFiles)]
	s.report(ctx, p.value)
	return s.record(ctx, p)
}

// whileLeased renews the lease during work, and cancels the work if it is superseded.
func (s *Service) whileLeased(ctx context.Context, work func(context.Context)) (superseded bool) {
	ctx, done := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		superseded = s.renew(ctx)
		done()
	})
	work(ctx)
	done()
	renewing.Wait()
	return superseded
}

// record stores the status of an attempt, unless another attempt has started since.
func (s *Service) record(ctx context.Context, p record[destination]) error {
	view, err := s.latest(ctx)
	if err != nil {
		return err
	}
	stored := read[destination](view, p.key)
	if stored.value.By != p.value.By || !stored.value.Began.Equal(p.value.Began) {
		return errChanged
	}
	p.revision = stored.revision
	_, err = s.apply(ctx, p.put())
	return err
}

// acquire returns the operation that takes or renews the lease.
func (s *Service) acquire(stored record[lease]) *storev1.Operation {
	stored.value = lease{Server: s.config.Name, Place: s.target().own.Place, ForUpdate: stored.value.ForUpdate}
	if progress := s.progress.Load(); progress != nil {
		stored.value.Progress = *progress
	}
	put := stored.put()
	put.ExpiresUnix = time.Now().Add(leaseDuration).Unix()
	return put
}

// renew renews the lease until ctx ends, another server has taken it, or the destination has changed. An expired lease
// alone does not end the work. Other changes of the settings apply to the rest of the attempt.
func (s *Service) renew(ctx context.Context) (superseded bool) {
	interval := leaseDuration / 4
	if s.backsUpVolumes() {
		interval = progressInterval
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-s.changed:
			if !s.followInPlace() {
				return true
			}
		case <-tick.C:
		}
		stored := read[lease](s.config.Replica.Store().View(), leaseKey)
		if stored.value.Server == s.config.Name {
			_, _ = s.apply(ctx, s.acquire(stored)) // The next tick tries again.
		} else if stored.value.Server != "" {
			return true
		}
	}
}

// work runs a task. The volumes go first, so that the state in the backup names their snapshots.
func (s *Service) work(ctx context.Context, r *record[destination], task task) {
	p := &r.value
	volumes := s.backsUpVolumes()
	if !s.isMounted(ctx, s.target(), p) || !s.responds(ctx, p) {
		return
	}
	s.rememberCurrent(ctx)
	if task == backUp {
		p.VolumeError = ""
		p.Unverified = false
		if volumes {
			err := s.awaitVolumes(ctx, r)
			p.VolumeError = oneLine(err)
			p.Unverified = errors.Is(err, errUnverified)
		}
	}
	if !s.backUpState(ctx, p, task) {
		return
	}
	p.Failures = 0
	if volumes && p.PruneError == "" {
		p.PruneError = oneLine(errors.Join(s.pruneUpdates(ctx), s.pruneVolumes(ctx, p)))
	}
}

// isMounted reports whether a directory is still on its file system, and otherwise sets the error. If a share is not
// mounted, the backups would fill the disk below the mount point. A directory that has the last backup was moved on
// purpose.
func (s *Service) isMounted(ctx context.Context, t *target, p *destination) bool {
	dir, ok := t.storage.(*storage.Directory)
	if !ok || t.own.usesOwnDisk() {
		return true
	}
	mount, err := dir.MountPoint(ctx)
	last := p.last().Name
	if err == nil && last != "" && len(mount) < len(p.Mount) {
		files, _ := dir.List(ctx, func(name string) bool { return name == last })
		if len(files) == 0 {
			err = fmt.Errorf("%s is not mounted, and the backup would go to the disk of %s: mount it, or choose another destination "+
				"with `muster backup setup`", p.Mount, mount)
		}
	}
	if err == nil && p.Mount == "" {
		err = s.checkFirstMount(ctx, dir)
	}
	if err != nil {
		p.Error = oneLine(err)
		return false
	}
	p.Mount = mount
	return true
}

// awaitVolumes backs up the volumes. While they are slow, it takes interim backups of the state on schedule, which
// name the previous snapshots of the unfinished volumes.
func (s *Service) awaitVolumes(ctx context.Context, p *record[destination]) error {
	done := make(chan error, 1)
	isRequested := p.value.requested
	go func() { done <- s.backUpVolumes(ctx, isRequested) }()
	delay := min(interimAfter, cmp.Or(s.target().own.Every, interimAfter))
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(delay):
		}
		s.backUpState(ctx, &p.value, interim)
		if ctx.Err() != nil {
			return <-done
		}
		_ = s.record(ctx, *p) // The end of the attempt records the backup too.
		delay = cmp.Or(s.target().own.Every, minVolumesTimeout)
	}
}

// backUpState reports whether the newest backup has passed its test restore. Only then does it prune old backups.
func (s *Service) backUpState(ctx context.Context, p *destination, task task) bool {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if !s.isMounted(ctx, s.target(), p) {
		return false
	}
	if task != retest {
		created, err := s.put(ctx, p.last())
		p.Error = oneLine(err)
		if err != nil {
			return false
		}
		created.Interim = task == interim
		if created.Interim || (p.VolumeError != "" && !p.Unverified) { // The attempt may not have reached every volume.
			created.VolumesFailed = max(created.VolumesFailed, outdatedVolumes(s.config.Replica.Store().View(), s.target().own.Place, p.Began))
		}
		created.Manual = p.ByAge && p.requested
		p.Files = slices.Insert(p.Files, 0, created)
	}
	last := &p.Files[0]
	err := s.testRestore(ctx, *last)
	last.Tried = time.Now()
	last.TrialError = oneLine(err)
	if err != nil {
		return false
	}
	p.Tested = last.Taken
	p.PruneError = oneLine(s.prune(ctx, p))
	return true
}

// put stores a backup of all acknowledged writes.
func (s *Service) put(ctx context.Context, last file) (file, error) {
	if err := s.target().storage.Sweep(ctx, s.wrote); err != nil { // The credentials may not allow it.
		s.logger.Debug("cleanup of unfinished backups failed", "place", s.target().own.Place, "error", err)
	}
	view, origin, err := s.origin(ctx)
	if err != nil {
		return file{}, err
	}
	wait.Notify(s.recordDue)
	name := backup.Name{Time: origin.Time.Truncate(time.Second), Cluster: backup.ShortID(s.config.ClusterID), Server: s.config.Name}
	if ahead := last.Taken.Sub(name.Time); ahead >= 0 && ahead < minInterval {
		// Neither overwrite the last backup nor sort before it, if another server's clock is ahead.
		name.Time = last.Taken.Add(time.Second)
	}
	f := file{Name: name.String(), Taken: name.Time, Images: s.imagesToKeep(view)}
	if view.Level() >= level.DefaultProtection && s.backsUpVolumes() {
		f.VolumesFailed = uint32(len(failedVolumes(view, s.target().own.Place)))
	}
	f.InventoryError = oneLine(s.saveInventory(ctx, view, name, &f))
	err = s.write(ctx, view, origin, &f)
	return f, err
}

// write stores a view under the file's name, and sets the file's size and checksum.
func (s *Service) write(ctx context.Context, view state.View, origin backup.Origin, f *file) error {
	key := read[backup.RecoveryKeys](view, keysKey).value.Current()
	sum := sha256.New()
	size := new(counter)
	err := s.target().storage.Put(ctx, f.Name, func(to io.Writer) error {
		return backup.Write(io.MultiWriter(to, sum, size), key, origin, view)
	})
	f.Size = int64(*size)
	f.SHA256 = hex.EncodeToString(sum.Sum(nil))
	return err
}

// origin returns the state and identity to back up.
func (s *Service) origin(ctx context.Context) (state.View, backup.Origin, error) {
	// Read the keys first. During a rotation, a restored server can advance its keys to the state, but not
	// roll them back.
	identity, err := s.config.Identity()
	if err != nil {
		return state.View{}, backup.Origin{}, err
	}
	identity.Epoch = s.config.Replica.Epoch()
	view, err := s.latest(ctx)
	if err != nil {
		return view, backup.Origin{}, err
	}
	return view, backup.Origin{Cluster: s.config.ClusterID, Server: s.config.Name, Identity: identity, Time: time.Now()}, nil
}

// testRestore restores a file as read back from the destination.
func (s *Service) testRestore(ctx context.Context, f file) error {
	disk := &storage.Directory{Dir: s.config.DataDir, Free: storage.Free}
	if err := errors.Join(disk.CheckSpace(2*f.Size), s.checkMemory()); err != nil {
		return fmt.Errorf("test restore skipped: %w", err)
	}
	saved, err := backup.TestRestore(backup.Source{
		Name: f.Name,
		Keys: RecoveryKeys(s.config.Replica.Store().View()),
		Open: func() (io.ReadCloser, error) { return s.target().storage.Open(ctx, f.Name) },
	}, s.scratch())
	if err == nil && saved.SHA256 != f.SHA256 {
		err = fmt.Errorf("%s differs from the backup that was stored under that name", f.Name)
	}
	return err
}

// checkMemory returns an error if a second copy of the state may not fit in memory. The OOM killer would kill
// pods or the server.
func (s *Service) checkMemory() error {
	if s.config.Memory == nil {
		return nil
	}
	var need int64
	for e := range s.config.Replica.Store().View().All() {
		need += 2 * int64(e.Size()) // including uncollected garbage
	}
	available, _, err := s.config.Memory()
	if err == nil && available < need {
		return fmt.Errorf("not enough memory for a test restore: %d MiB are available on server %s, and about %d are needed",
			available>>20, s.config.Name, need>>20+1)
	}
	return nil
}

// prune removes surplus backups and records the remaining ones.
func (s *Service) prune(ctx context.Context, p *destination) error {
	stored, err := s.target().storage.List(ctx, s.ours)
	if err != nil {
		return err
	}
	var found []file
	for _, f := range stored {
		name, _ := backup.ParseName(f.Name)
		found = append(found, file{Name: f.Name, Taken: name.Time, Size: f.Size})
	}
	if s.detectsTwins() {
		p.noteTwin(found)
	}
	p.Files = p.ordered(found)
	if p.hasTwin(s.target().own.Every) {
		return errTwin
	}
	for _, old := range p.surplus(s.target().own) {
		if failed := s.target().storage.Remove(ctx, old.Name); failed != nil {
			err = errors.Join(err, fmt.Errorf("remove %s: %w", old.Name, failed))
			continue
		}
		p.Files = slices.DeleteFunc(p.Files, func(f file) bool { return f.Name == old.Name })
	}
	return err
}

// ours reports whether a file is one of this destination's backups of the whole cluster.
func (s *Service) ours(text string) bool { return s.wrote(text) && backup.IsClusterBackup(text) }

// wrote reports whether a file belongs to this destination. Several servers may mount one directory, each with
// its own schedule.
func (s *Service) wrote(text string) bool {
	name, ok := backup.ParseName(text)
	return ok && name.Cluster == backup.ShortID(s.config.ClusterID) && (s.target().shared || name.Server == s.config.Name)
}

// report logs the result of an attempt, and records an event if an administrator must act.
func (s *Service) report(ctx context.Context, p destination) {
	if problem := p.problem(0, false, time.Now()); problem != "" {
		s.logger.Error("backups need attention", "place", s.target().own.Place, "error", problem)
		s.warn(ctx, "BackupFailed", s.target().own.Place+": "+problem)
		return
	}
	s.logger.Info("backup completed and passed its test restore", "place", s.target().own.Place, "file", p.last().Name, "bytes", p.last().Size)
	keys := read[backup.RecoveryKeys](s.config.Replica.Store().View(), keysKey).value
	if keys.Fetched.IsZero() {
		s.logger.Warn(backup.Reminder, "place", s.target().own.Place)
		s.warn(ctx, "RecoveryKeyNotFetched", backup.Reminder)
	}
}

// warn records a warning event.
func (s *Service) warn(ctx context.Context, reason, message string) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := s.config.Warn(ctx, reason, message); err != nil {
		s.logger.Warn("recording the backup event failed", "place", s.target().own.Place, "error", err)
	}
}

// oneLine formats an error as one line of limited length; empty for nil.
func oneLine(err error) string {
	if err == nil {
		return ""
	}
	words := strings.FieldsFunc(err.Error(), func(r rune) bool { return r == ' ' || unicode.IsControl(r) })
	return clip.Bytes(strings.Join(words, " "), maxErrorSize)
}

// counter counts the bytes that are written to it.
type counter int64

// Write counts.
func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}
