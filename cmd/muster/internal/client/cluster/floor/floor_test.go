package floor_test

import (
	"context"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/floor"
	"github.com/musterhq/muster/internal/model/level"
)

type clusterAt uint32

func (c clusterAt) FeatureLevel(context.Context) (uint32, error) { return uint32(c), nil }

func TestCheck(t *testing.T) {
	// A server before v0.6.0 reports no level.
	for current, isRejected := range map[clusterAt]bool{0: true, level.Floor - 1: true, level.Floor: false, level.Max: false} {
		err := floor.Check(t.Context(), current)
		if (err != nil) != isRejected || (isRejected && !strings.Contains(err.Error(), "muster upgrade confirm")) {
			t.Errorf("level %d: %v", current, err)
		}
	}
}
