package doctor

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

func TestPendingRestoreIsNoFailedBackup(t *testing.T) {
	for problem, want := range map[string]string{"": "Some PVCs have no volume yet", "access denied": "Backups are failing: access denied"} {
		backups, _ := health.EvaluateBackups(&backupv1.GetStatusResponse{
			Places:  []*backupv1.Place{{Servers: []string{"first"}, Problem: problem}},
			Volumes: []*backupv1.Volume{{Namespace: "shop", Claim: "orders"}},
		}, "first")
		if got := evaluateBackups(&backups); got.Status != Warning || !strings.HasPrefix(got.Detail, want) {
			t.Errorf("got %+v, want the warning %q", got, want)
		}
	}
}
