package autobackup

import (
	"context"
	"errors"
	"fmt"
	"net"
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
	if !s.target().shared {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	content, err := s.target().storage.Open(ctx, probeName)
	if err == nil {
		_ = content.Close()
		return true
	}
	// The timeout is either that of ctx, or the shorter one for connecting.
	if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
		return true
	}
	p.Error = oneLine(fmt.Errorf("the S3 endpoint does not respond; check that no firewall blocks server %s: %w", s.config.Name, err))
	return false
}
