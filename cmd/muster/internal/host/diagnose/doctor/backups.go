package doctor

import (
	"context"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

// readBackups queries the server in dataDir. The result is nil if no running server creates backups.
func readBackups(dataDir string) Reading[*health.Backups] {
	return func(ctx context.Context) (*health.Backups, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		members, _ := datadir.Members(dataDir) // The members check reports errors.
		for _, m := range members {
			if m.Kind != datadir.Server {
				continue
			}
			if backups, ok := health.QueryBackups(ctx, m, ""); ok {
				return &backups, nil
			}
		}
		return nil, nil
	}
}

func evaluateBackups(b *health.Backups) Finding {
	switch {
	case b == nil:
		return Finding{}
	case b.Waiting:
		return Finding{
			Status: Warning, Detail: "Some PVCs have no volume yet, as during a restore, so new backups lack their data.",
			Remedy: "Keep the older backups while muster backup lists such a PVC.",
		}
	case b.Status != health.OK:
		return Finding{Status: Warning, Detail: "Backups are failing: " + strings.TrimSuffix(b.Detail, ".") + ".", Remedy: "Fix the cause, then try again: muster backup now. To change the destination or its credentials: muster backup setup"}
	case b.Unfetched:
		return Finding{
			Status: Warning, Detail: "The recovery key has not been saved, so the backups are unusable if the servers are lost.",
			Remedy: "Save the key and store it elsewhere: muster backup key",
		}
	}
	return passed(strings.ToUpper(b.Detail[:1]) + b.Detail[1:] + ".")
}
