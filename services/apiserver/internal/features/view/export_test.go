package view

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/security/access"
)

// These expose pure functions to the tests.
var (
	CompareNaturally = compareNaturally
	OutlinePod       = outlinePod
	OutlineCRD       = outlineCRD
)

// Held returns the number of caches and budgets.
func (s *Service) Held() int {
	s.caches.mu.Lock()
	defer s.caches.mu.Unlock()
	s.budgets.mu.Lock()
	defer s.budgets.mu.Unlock()
	return len(s.caches.values) + len(s.budgets.values)
}

// Compute runs work as a user's unary call.
func (s *Service) Compute(ctx context.Context, user string, work func()) error {
	return s.serve(ctx, access.User{Name: user}, call{}, func(*snapshot) error { work(); return nil })
}

// RecordedWorkloads returns the number of workloads in the record of outages.
func (s *Service) RecordedWorkloads() int { return len(s.uptime.Summarize(time.Now()).Downtime) }
