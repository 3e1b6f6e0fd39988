package autobackup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Update requests a backup of an application that is about to be updated.
type Update struct {
	// Namespace is that of the application's record.
	Namespace string
	Moment    *trashv1.Moment
	// Volumes names the PersistentVolumes that the backup must have.
	Volumes []string
	// Patience limits the wait for other backups.
	Patience time.Duration
	// Check is called after that wait, on another goroutine. An error ends the request.
	Check func(state.View) error
	// Report receives a phrase about the progress, which any user of the application may see.
	Report func(string)
}

// UnavailableError is why no backup was attempted for an update. Any user of the application may see it, whereas other errors
// may describe the destination.
type UnavailableError string

func (e UnavailableError) Error() string { return string(e) }

// ErrBusy means that other backups took longer than Update.Patience.
const ErrBusy = UnavailableError("another backup is still running, as `muster backup` shows")

// errRequeue returns a job to its caller, because another server has taken the lease first.
var errRequeue = errors.New("the lease is taken")

// updateJob is an Update on its way to Run.
type updateJob struct {
	Update

	// abandoned is closed if the caller is gone.
	abandoned <-chan struct{}
	// done has space for the result. together is set before the result is sent.
	done     chan error
	together bool
}

// HasOneDestination reports whether all servers back up volumes to the same destination. Otherwise a restore through one
// server may not find the backups of another.
func (s *Service) HasOneDestination() bool {
	for _, other := range s.currentServers(s.config.Replica.Store().View()) {
		if other.Place != s.target().own.Place {
			return false
		}
	}
	return s.backsUpVolumes()
}

// BackUpForUpdate backs up some volumes with the other data of their application, and stores the backup as a restore point.
// together reports whether the volumes show one instant.
func (s *Service) BackUpForUpdate(ctx context.Context, u Update) (together bool, err error) {
	job := &updateJob{Update: u, abandoned: ctx.Done(), done: make(chan error, 1)}
	patience := time.After(u.Patience)
	for {
		if err := s.enqueue(ctx, job, patience); err != nil {
			return false, err
		}
		err := s.awaitJob(job)
		if !errors.Is(err, errRequeue) {
			return job.together, err
		}
	}
}

func (s *Service) checkUpdates(view state.View) error {
	switch {
	case !s.backsUpVolumes():
		return UnavailableError("the cluster does not back up volumes until you run `muster backup setup`")
	case view.Level() < level.DefaultProtection:
		return UnavailableError(fmt.Sprintf("it requires feature level %d, to which `muster upgrade confirm` raises the cluster", level.DefaultProtection))
	}
	return nil
}

// enqueue returns when Run has taken the job.
func (s *Service) enqueue(ctx context.Context, job *updateJob, patience <-chan time.Time) error {
	if err := s.checkUpdates(s.config.Replica.Store().View()); err != nil {
		return err
	}
	job.Report("waiting for another backup to finish")
	select {
	case s.updates <- job:
		return nil
	case <-patience:
		return ErrBusy
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitJob reports the progress of a job that Run has taken. Run ends the job if its caller is gone.
func (s *Service) awaitJob(job *updateJob) error {
	for {
		text := "backing up the volumes"
		if progress := s.progress.Load(); progress != nil {
			text += ", " + *progress
		}
		job.Report(text)
		select {
		case err := <-job.done:
			return err
		case <-time.After(pollInterval):
		}
	}
}

// serveUpdate runs the job that has waited longest, if there is one. The lease is free, and no backup is due.
func (s *Service) serveUpdate(ctx context.Context, p destination) {
	job := s.nextUpdate()
	if job == nil {
		return
	}
	_, err := s.apply(ctx, s.acquire(record[lease]{key: leaseKey, value: lease{ForUpdate: true}}))
	if errors.Is(err, errChanged) {
		err = errRequeue
	}
	if err != nil {
		job.done <- err
		return
	}
	s.whileLeased(ctx, func(work context.Context) { err = s.runUpdate(work, p, job) })
	s.updateBudget.spend(job.Namespace, s.clock.Uptime())
	job.done <- err
}

// nextUpdate returns nil unless a job may start. It rejects the waiting jobs of namespaces that have spent their budget.
func (s *Service) nextUpdate() *updateJob {
	for s.updateBudget.isRested(s.clock.Uptime()) {
		select {
		case job := <-s.updates:
			err := s.updateBudget.check(job.Namespace, s.clock.Uptime())
			if err == nil {
				return job
			}
			job.done <- err
		default:
			return nil
		}
	}
	return nil
}
