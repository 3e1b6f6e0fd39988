package nodebackup

import (
	"context"
	"errors"
	"time"

	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/process/wait"
)

// resumeTime is how long the files of an interrupted restore wait for the next attempt.
const resumeTime = 6 * time.Hour

// Run deletes the files of interrupted restores that no server continues, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for timeout := resumeTime; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-s.restored:
			timeout = resumeTime
		case <-time.After(timeout):
			s.removeInterrupted()
			timeout = wait.Forever
		}
	}
}

func (s *Service) removeInterrupted() {
	select {
	case s.restores <- struct{}{}:
		defer func() { <-s.restores }()
	default:
		return // The end of the running restore starts the time again.
	}
	err := s.cfg.Local.RemoveInterrupted()
	for dir := range s.partialHostDirs {
		err = errors.Join(err, safedir.Remove(dir))
	}
	clear(s.partialHostDirs)
	if err != nil {
		s.cfg.Logger.Warn("deleting the files of an interrupted restore failed", "error", err)
	}
}
