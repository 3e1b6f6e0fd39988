package undo_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/undo"
)

// slowHistory is empty, and takes a minute to respond.
type slowHistory struct{}

func (slowHistory) ListChanges(context.Context, *historyv1.ListChangesRequest) (*historyv1.ListChangesResponse, error) {
	time.Sleep(time.Minute)
	return &historyv1.ListChangesResponse{}, nil
}

func TestUsersShareThePlans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := undo.New(slowHistory{}, nil, nil, nil)
		for range 2 { // The abandoned requests leave no slot taken.
			for i, user := range []string{"a", "a", "b", "c"} {
				want := []codes.Code{codes.NotFound, codes.DeadlineExceeded}[i%2]
				go func() {
					ctx, cancel := context.WithTimeout(access.WithUser(t.Context(), access.User{Name: user}), 59*time.Second)
					defer cancel()
					if _, err := s.Plan(ctx, &undov1.PlanRequest{Id: 1}); status.Code(err) != want {
						t.Errorf("plan %d: %v, want %v", i, err, want)
					}
				}()
				synctest.Wait()
			}
			time.Sleep(2 * time.Minute)
		}
	})
}
