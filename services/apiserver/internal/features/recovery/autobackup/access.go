package autobackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/auth/accessrecord"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// recordPause is the least time between two access records, and maxRecordBackoff the longest between two failures.
	recordPause      = time.Second
	maxRecordBackoff = time.Minute
	// recordTimeout limits the writing of one access record.
	recordTimeout = 30 * time.Second
	// recordGrace is how long a server that stops continues to write its access record.
	recordGrace = 5 * time.Second
	// toleratedFailures is how many consecutive failures are not reported as a problem.
	toleratedFailures = 2
)

// unrecorded is why a server cannot write its access record. It requires level.Revocations.
type unrecorded struct {
	Place string `json:"place"`
	Error string `json:"error"`
}

func unrecordedKey(server string) state.Key {
	return state.Key{Resource: cluster.BackupsTable, Namespace: "unrecorded", Name: server}
}

// accessProblem describes a server that cannot write its access record to a destination, or returns "".
func accessProblem(view state.View, place string, servers []string) string {
	for _, name := range servers {
		if failure := read[unrecorded](view, unrecordedKey(name)).value; failure.Place == place {
			return fmt.Sprintf("server %s cannot write its access record, so a restore may undo recent revocations: %s", name, failure.Error)
		}
	}
	return ""
}

// recorder keeps this server's access record current. Each server writes its own, because each may have its own directory.
type recorder struct {
	*Service
	collector accessrecord.Collector
	// last is the record that was last written, to the destination at. That is nil until the first write.
	last accessrecord.Record
	at   *target
	// isCurrent is false if the destination may not have last.
	isCurrent bool
	// hasInherited is set once the records from before a recovery from quorum loss are applied.
	hasInherited bool
	failures     int
}

// recordAccess runs the recorder until ctx ends, and then for at most recordGrace, because an administrator who revokes a token
// may stop the server immediately for a restore. A write to a share that hangs cannot be cancelled, and is left behind.
func (s *Service) recordAccess(ctx context.Context) {
	writes, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		(&recorder{Service: s}).run(ctx, writes)
	}()
	<-ctx.Done()
	wait.For(writes, done, recordGrace)
}

// run returns after a last write when ctx ends. writes is the context of the writes to the destination.
func (r *recorder) run(ctx, writes context.Context) {
	for !r.isReady(ctx) {
		if !tick.Wait(ctx, pollInterval) {
			return
		}
	}
	for ctx.Err() == nil {
		r.inherit(ctx)
		view := r.config.Replica.Store().View()
		err := r.update(writes, view)
		reported := r.report(ctx, err)
		wait.Sleep(ctx, wait.Exponential(recordPause, maxRecordBackoff, max(0, r.failures-1)))
		if err == nil && reported {
			r.await(ctx, view.Revision())
		}
	}
	if err := r.update(writes, r.config.Replica.Store().View()); err != nil {
		r.logger.Warn("writing the access record failed, so a restore may undo recent revocations", "place", r.target().own.Place, "error", err)
	}
}

// isReady reports whether the server has caught up. While it replays its log, it would overwrite a newer record.
func (r *recorder) isReady(ctx context.Context) bool {
	view := r.config.Replica.Store().View()
	if view.Level() < level.Revocations || len(RecoveryKeys(view)) == 0 {
		return false
	}
	_, err := r.latest(ctx)
	return err == nil
}

// await returns when access may have changed after a revision, when a record is due, or when ctx ends.
func (r *recorder) await(ctx context.Context, revision uint64) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for _, resource := range accessrecord.Resources() {
		watchers.Go(func() {
			r.config.Replica.Store().WaitChange(ctx, resource, revision)
			stop()
		})
	}
	select {
	case <-ctx.Done():
	case <-r.recordDue:
		r.isCurrent = false
	}
}

// update writes the record of a view, unless the destination has an equal one.
func (r *recorder) update(ctx context.Context, view state.View) error {
	to := r.target()
	next := accessrecord.Record{
		Cluster: r.config.ClusterID, Epoch: r.config.Replica.Epoch(), Revision: view.Revision(),
		Forks: accessrecord.Forks(view), Time: time.Now().UTC(), Access: r.collector.Collect(view),
	}
	hasMoved := r.at != nil && r.at.own.Place != to.own.Place
	if r.isCurrent && !hasMoved && next.Access.Equal(r.last.Access) {
		return nil
	}
	err := errors.Join(r.writeCopy(ctx, to, view, next), r.write(ctx, to, view, next))
	r.isCurrent = err == nil
	if hasMoved && !r.at.own.usesOwnDisk() {
		r.abandon(ctx, view, next)
	}
	if err == nil {
		r.last, r.at = next, to
	}
	return err
}

// writeCopy keeps the record on the server's own disk too. The restore of a saved file knows no destination, and looks there.
func (r *recorder) writeCopy(ctx context.Context, to *target, view state.View, record accessrecord.Record) error {
	if to.own.usesOwnDisk() {
		return nil
	}
	settings := to.Settings
	settings.Storage = storage.Config{}
	own, err := r.newTarget(settings)
	if err != nil {
		return err
	}
	return r.write(ctx, own, view, record)
}

// abandon marks the record at the former destination, which would otherwise pass for current.
func (r *recorder) abandon(ctx context.Context, view state.View, final accessrecord.Record) {
	final.Abandoned = true
	if err := r.write(ctx, r.at, view, final); err != nil {
		r.logger.Warn("closing the access record at the former destination failed, so a restore from there may undo later revocations",
			"place", r.at.own.Place, "error", err)
	}
	r.at = nil
}

func (r *recorder) write(ctx context.Context, to *target, view state.View, record accessrecord.Record) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	status := read[destination](view, destinationKey(to.own.Place)).value
	if !r.isMounted(ctx, to, &status) {
		return errors.New(status.Error)
	}
	content, err := RecoveryKeys(view)[0].SealAccess(record)
	if err != nil {
		return err
	}
	name := backup.AccessName(record.Cluster, record.Epoch, r.config.Name)
	if r.at == nil || r.failures > 0 {
		_ = to.storage.Sweep(ctx, func(left string) bool { return left == name }) // If a leftover is in the way, Put reports it.
	}
	return to.storage.Put(ctx, name, func(file io.Writer) error {
		_, err := file.Write(content)
		return err
	})
}

// report stores the outcome of an update for GetStatus, and returns false if that must be repeated.
func (r *recorder) report(ctx context.Context, failure error) bool {
	stored := read[unrecorded](r.config.Replica.Store().View(), unrecordedKey(r.config.Name))
	if failure == nil {
		r.failures = 0
		if stored.revision == 0 {
			return true
		}
		_, err := r.apply(ctx, stored.remove())
		return err == nil
	}
	r.failures++
	place := r.target().own.Place
	if r.failures <= toleratedFailures || stored.value.Place == place {
		return true
	}
	r.logger.Error("writing the access record failed, so a restore may undo recent revocations", "place", place, "error", failure)
	stored.value = unrecorded{Place: place, Error: oneLine(failure)}
	_, err := r.apply(ctx, stored.put())
	return err == nil
}

// inherit repeats the revocations that a server had not received when it was recovered from quorum loss. The lost servers have
// recorded them in the previous epoch.
func (r *recorder) inherit(ctx context.Context) {
	epoch := r.config.Replica.Epoch()
	view := r.config.Replica.Store().View()
	isPrevious := func(p accessrecord.Position) bool { return p.Cluster == r.config.ClusterID && p.Epoch+1 == epoch }
	if r.hasInherited || epoch == 0 || slices.ContainsFunc(accessrecord.Forks(view), isPrevious) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	files, err := backup.ReadAccessFiles(ctx, r.target().storage)
	records, _ := backup.OpenAccess(files, RecoveryKeys(view), r.config.ClusterID) // Reading a damaged file again would not help.
	for _, record := range records {
		if isPrevious(record.Position) {
			err = errors.Join(err, r.revoke(ctx, record))
		}
	}
	r.hasInherited = err == nil
	if err != nil {
		r.logger.Warn("applying the access records of the previous epoch failed", "place", r.target().own.Place, "error", err)
	}
}

// revoke can be repeated. A recovery skips revisions, so whatever was granted since has a higher revision than the record.
func (r *recorder) revoke(ctx context.Context, record accessrecord.Record) error {
	view := r.config.Replica.Store().View()
	revocation := record.Access.Restrict(view, func(key state.Key) bool {
		e, exists := view.Get(key)
		return exists && e.ModRevision <= record.Revision
	})
	if len(revocation.Operations) == 0 {
		return nil
	}
	if _, err := r.apply(ctx, revocation.Operations...); err != nil {
		return err
	}
	for _, note := range revocation.Notes {
		r.logger.Warn("revocation from before the recovery was repeated", "place", r.target().own.Place, "revocation", note)
	}
	return nil
}
