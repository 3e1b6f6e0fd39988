package health_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

func TestBackupsWarnOfAClaimWithoutAVolume(t *testing.T) {
	got, _ := health.EvaluateBackups(&backupv1.GetStatusResponse{
		Places:  []*backupv1.Place{{Servers: []string{"s"}}},
		Volumes: []*backupv1.Volume{{Name: "pv", Namespace: "shop", Claim: "bound"}, {Namespace: "shop", Claim: "waits"}},
	}, "s")
	if got.Status != health.Warning || !strings.Contains(got.Detail, "shop/waits") {
		t.Errorf("%+v", got)
	}
}
