package autobackup

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// probeTimeout is how long a bucket may take to respond at all.
	probeTimeout = 45 * time.Second
	// probeName is a file that no backup creates.
	probeName = "muster-probe"
)

// responds reports whether a bucket responds, and otherwise sets the error. If a firewall drops the packets, each step
// of a backup would wait for minutes. Any response is enough, because the backup itself reports the other errors.
func (s *Service) responds(ctx context.Context, p *destination) bool {
	if !s.shared {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if content, err := s.storage.Open(ctx, probeName); err == nil {
		_ = content.Close()
		return true
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return true
	}
	p.Error = fmt.Sprintf("the S3 endpoint did not respond within %v: check that it is running, and that no firewall blocks server %s",
		probeTimeout, s.config.Name)
	return false
}
