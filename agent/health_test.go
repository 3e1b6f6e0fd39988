package agent

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// What hangs is told as that, and beside it what works.
func TestChecksDoNotWaitForEachOther(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		got := checkAll(t.Context(), []check{
			{"silent", func(ctx context.Context) (string, error) { <-ctx.Done(); return "", ctx.Err() }},
			{"full", func(context.Context) (string, error) { return "", warning{errors.New("nearly full")} }},
			{"fine", func(context.Context) (string, error) { return "answers", nil }},
		})
		for i, want := range []*agentv1.HealthCheck{
			{Name: "silent", Status: agentv1.HealthStatus_HEALTH_STATUS_FAILED, Message: "context deadline exceeded"},
			{Name: "full", Status: agentv1.HealthStatus_HEALTH_STATUS_WARNING, Message: "nearly full"},
			{Name: "fine", Status: agentv1.HealthStatus_HEALTH_STATUS_OK, Message: "answers"},
		} {
			if got[i].String() != want.String() {
				t.Errorf("%v, want %v", got[i], want)
			}
		}
	})
}

// A node's certificate is for the node itself, not for a look at its neighbours.
func TestHealthIsNotForOtherNodes(t *testing.T) {
	c := config(t)
	s := &service{agent: &Agent{cfg: c}}
	other := pki.NodeIdentity("n2")
	_, err := s.Health(access.WithUser(t.Context(), access.User{Name: other.User, Groups: other.Groups}), &agentv1.HealthRequest{})
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("another node: %v", err)
	}
}
