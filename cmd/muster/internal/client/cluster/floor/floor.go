// Package floor keeps commands from writing to a cluster that is below level.Floor. Servers of v0.6.0 can still serve at
// such a level.
package floor

import (
	"context"
	"fmt"

	"github.com/musterhq/muster/internal/model/level"
)

// Cluster is an sdk.Client.
type Cluster interface {
	FeatureLevel(ctx context.Context) (uint32, error)
}

// Check returns an error if the cluster's feature level is too low, or cannot be read.
func Check(ctx context.Context, client Cluster) error {
	current, err := client.FeatureLevel(ctx)
	if err != nil {
		return err
	}
	if current >= level.Floor {
		return nil
	}
	return fmt.Errorf("this command needs feature level %d, which the cluster has not reached: "+
		"when all servers run v0.6.0 or later, run `muster upgrade confirm`", level.Floor)
}
