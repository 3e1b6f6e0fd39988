package doctor

import (
	"context"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

// readVolumes queries the node in dataDir. The result is zero if its agent is not running.
func readVolumes(dataDir string) Reading[health.Check] {
	return func(ctx context.Context) (health.Check, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		members, _ := datadir.Members(dataDir) // The members check reports errors.
		for _, m := range members {
			if m.Kind == datadir.Node {
				return health.QueryVolumes(ctx, m), nil
			}
		}
		return health.Check{}, nil
	}
}

func evaluateVolumes(c health.Check) Finding {
	if c.Detail == "" {
		return Finding{}
	}
	return Finding{Status: c.Status, Detail: strings.ToUpper(c.Detail[:1]) + c.Detail[1:] + "."}
}
