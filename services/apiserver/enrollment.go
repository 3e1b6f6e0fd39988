package apiserver

import (
	"context"
	"crypto/x509"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
)

const (
	// enrollmentInterval is how often the enrollments of nodes are updated.
	enrollmentInterval = 2 * time.Second
	// disconnectInterval limits how often all connections are examined while many nodes join.
	disconnectInterval = 250 * time.Millisecond
)

// startupGate delays requests until the server has applied what was committed before it started.
type startupGate struct {
	waitReady func(context.Context) error
	obstacle  func() error
	// catchingUp is closed when caughtUp is set, or when the server stops before that.
	catchingUp chan struct{}
	caughtUp   atomic.Bool
}

// catchUp waits until the server has applied what was committed before it started.
func (g *startupGate) catchUp(ctx context.Context) error {
	g.caughtUp.Store(g.waitReady(ctx) == nil)
	close(g.catchingUp)
	return nil
}

// waitCaughtUp delays a request until the server has caught up. A server starts with the state of
// its last snapshot, which may still contain a revoked node, a revoked token or a deleted binding.
// Health checks do not wait, because clients choose a server by them.
func (g *startupGate) waitCaughtUp(ctx context.Context) error {
	if g.caughtUp.Load() {
		return nil
	}
	if method, _ := grpc.Method(ctx); slices.Contains(healthMethods, method) {
		return nil
	}
	wait.For(ctx, g.catchingUp, rpc.CallTimeout)
	if g.caughtUp.Load() {
		return nil
	}
	if g.obstacle() != nil { // Its text names servers, and the caller is not authenticated yet.
		return apierrors.NewServiceUnavailable("the server is waiting for the upgrade of the cluster")
	}
	return apierrors.NewServiceUnavailable("the server has not reached a quorum since it started")
}

// checkEnrollment rejects the certificate of a revoked node.
func (s *Server) checkEnrollment(certificate *x509.Certificate) error {
	return enrollment.Check(s.replica.Store().View(), certificate)
}

// disconnectRevoked closes the connections of revoked nodes, and with them their watches and
// streams, until ctx ends.
func (s *Server) disconnectRevoked(ctx context.Context) error {
	store := s.replica.Store()
	for ctx.Err() == nil {
		revision := store.View().Revision()
		if n := s.callers.Dismiss(func(c *x509.Certificate) bool { return s.checkEnrollment(c) != nil }); n > 0 {
			s.logger.Info("connections of revoked nodes closed", "server", s.config.Name, "connections", n)
		}
		wait.Sleep(ctx, disconnectInterval)
		store.WaitChange(ctx, enrollment.NodesTable, revision)
	}
	return nil
}

// updateEnrollments records unknown nodes and expires the records of deleted ones, until ctx ends.
func (s *Server) updateEnrollments(ctx context.Context) error {
	for tick.Wait(ctx, enrollmentInterval) {
		err := enrollment.Adopt(ctx, s.replica, s.callers.Certificates, s.config.KeyPair.Verify)
		if err == nil && s.replica.IsLeader() {
			err = enrollment.Expire(ctx, s.replica)
		}
		if err != nil {
			s.logger.Debug("enrollment update failed", "server", s.config.Name, "error", err)
		}
	}
	return nil
}
