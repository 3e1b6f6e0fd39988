package view

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/problems"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Search finds the problems of the whole cluster repeatedly, with an administrator's permissions. It is not safe for
// concurrent use.
type Search struct {
	service *Service
	caches  map[string]*cache
	release func()
	finder  problems.Finder
	source  problemSource
}

// NewSearch returns a Search, which keeps the summaries of objects in memory until it is closed.
func (s *Service) NewSearch() *Search {
	caches, release := s.holdCaches(problems.Resources())
	return &Search{service: s, caches: caches, release: release}
}

// Close releases the Search's memory.
func (s *Search) Close() { s.release() }

// Find returns the current problems. It may wait a few seconds for nodes and other servers.
func (s *Search) Find(ctx context.Context) problems.Report {
	admin := access.User{Name: "system:apiserver", Groups: []string{pki.GroupAdmins}}
	controlPlane := s.service.controlPlane(access.WithUser(ctx, admin))
	snap := s.service.newSnapshot(admin, s.caches)
	s.source = problemSource{snap, s.source.decoded, map[*state.Entry]metav1.Object{}}
	report := s.finder.Report(s.source, controlPlane, snap.now)
	s.source.snap, s.source.previous = nil, nil
	return report
}
