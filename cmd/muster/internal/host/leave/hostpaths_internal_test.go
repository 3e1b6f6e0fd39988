package leave

import (
	"strings"
	"testing"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

func TestConsequencesNameHostPaths(t *testing.T) {
	d := Departure{hostPaths: []*backupv1.Volume{{HostPath: "/srv/db", Workloads: []string{"shop/deployment/db"}}, {HostPath: "/unused"}}}
	got := strings.Join(d.Consequences(), "\n")
	if !strings.Contains(got, "/srv/db (shop/deployment/db): no backup") || strings.Contains(got, "/unused") {
		t.Error(got)
	}
}
