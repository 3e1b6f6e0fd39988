package dump_test

import (
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/internal/security/pki"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

func TestStatusesAreCollected(t *testing.T) {
	c := startCluster(t)
	b, cause := must(upgradestatus.Read(t.Context(), c.client)), `parse "`+planted+`"`
	b.Order = must(order.Order{Version: "9.0.1", Servers: []string{"s1"}}.Sign(c.access.KeyPair))
	b.Progress = b.Progress.Stop(cause, time.Now())
	b.Servers["s1"] = upgradestatus.Report{Target: "9.0.1", State: upgradestatus.Failed, Detail: cause}
	check(t, b.Write(t.Context(), c.client, time.Now()))
	inactive := must(backupv1.NewBackupServiceClient(c.client.Conn()).GetStatus(t.Context(), &backupv1.GetStatusRequest{})).GetInactive()

	got := collect(t.Context(), t, c.config())
	got.lack(t, planted)
	got.has(t, "cluster/upgrade.json", `"version": "9.0.1"`, `"phase": "stopped"`)
	got.has(t, "cluster/backup.json", `"inactive"`)
	got.has(t, "cluster/encryption.json", `"server": "s1"`)
	got.has(t, "summary.txt", "cluster/rotate.json: unknown service") // It has nowhere to keep keys.
	got.has(t, "summary.txt", "upgrade: stopped: parse [redacted]", "upgrade: s1 failed with 9.0.1", "encryption: server s1: off", "backup: "+inactive)
}

func TestRejectionIsNotReportedAsTimeout(t *testing.T) {
	c := startCluster(t)
	c.access.KeyPair = c.issue(pki.Identity{User: "alice"})
	if said := collect(t.Context(), t, c.config())["summary.txt"]; !strings.Contains(said, "lacks administrator permissions") {
		t.Error(said)
	}
}
