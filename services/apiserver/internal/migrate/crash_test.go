package migrate_test

import (
	"context"
	"errors"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/migrate"
)

var errCrashed = errors.New("the server has crashed")

// crashingStore ends a migration at its first write, either before that write or after it.
type crashingStore struct {
	migrate.Store
	applies bool
}

func (s crashingStore) Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error) {
	if s.applies {
		if _, err := s.Store.Apply(ctx, tx); err != nil {
			return nil, err
		}
	}
	return nil, errCrashed
}

// toFloor migrates like a server that crashes before and after each of its writes, so that the test of every step covers
// those crashes. Only a run without any write can finish, which also shows that each step is idempotent.
func (c oldCluster) toFloor(unreachableSeconds *int64) {
	c.t.Helper()
	const maxStarts = 100
	for start := range maxStarts {
		cluster := c.current()
		cluster.Store = crashingStore{Store: c.replica, applies: start%2 == 1}
		cluster.UnreachableSeconds = unreachableSeconds
		err := migrate.ToFloor(c.t.Context(), cluster)
		if err == nil {
			return
		}
		if !errors.Is(err, errCrashed) {
			c.t.Fatal(err)
		}
	}
	c.t.Fatalf("the migration still writes after %d starts", maxStarts)
}
