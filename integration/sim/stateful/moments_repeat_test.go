package stateful_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
)

// recommended returns the arguments of the restore that an update's note recommends.
func (s *shop) recommended(notes string) []string {
	s.t.Helper()
	_, command, found := strings.Cut(notes, "captured; `muster ")
	if !found {
		s.t.Fatalf("the update has captured nothing:\n%s", notes)
	}
	command, _, _ = strings.Cut(command, "`")
	return append(strings.Fields(command), "--yes")
}

func TestARepeatedRestoreJoinsTheFirst(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.applyShop("shop", s.manifestsWith(1))
		restore := s.recommended(s.applyShop("shop", s.manifestsWith(2)))
		s.write("migrated")
		s.rejects("repeat the command", append(restore, "--timeout", "1s")...)
		reversal := s.reversal(s.run("", restore...))
		s.expect("first", 1)
		s.run("", reversal...)
		s.expect("migrated", 1)
	})
}

func TestUndoRejectsARestore(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.applyShop("shop", s.manifestsWith(1))
		s.run("", s.recommended(s.applyShop("shop", s.manifestsWith(2)))...)
		s.rejects("it is a restore", "undo", "-n", "shop", "--yes")
		s.run("", "restore", "pvc/"+shopClaim, "--at", "0s", "--as", "check")
		s.run("", "undo", "-n", "shop", "--dry-run")
	})
}

func TestAnApplicationWithoutARevisionIsCaptured(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.applyShop("shop", s.manifestsWith(1))
		const name = "muster-application.manifests.shop" // v0.5.0 has deployed without a record.
		s.check(sdk.Delete[*corev1.ConfigMap](s.ctx, s.Client, "shop", name, sdk.DeleteOptions{}))
		s.check(sdk.Delete[*corev1.Secret](s.ctx, s.Client, "shop", name, sdk.DeleteOptions{}))
		restore := s.recommended(s.applyShop("shop", s.manifestsWith(2)))
		s.write("migrated")
		s.expectText(s.update("", restore...), "keeps its present images")
		s.expect("first", 1)
	})
}

func TestTheRecommendedRestoreFindsAVolumeOutsideTheRecordsNamespace(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		var notes string
		for version := 1; version <= 2; version++ {
			notes = s.applyShop("default", strings.Replace(s.manifestsWith(version), "{name: db}", "{name: db, namespace: shop}", 1))
		}
		s.write("migrated")
		s.expectText(s.update("", s.recommended(notes)...), "keeps its present images")
		s.expect("first", 1)
	})
}

func TestARestoreExplainsAQuota(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		s.run("{apiVersion: v1, kind: ResourceQuota, metadata: {name: one}, spec: {hard: {persistentvolumeclaims: 1}}}", "apply", "-n", "shop", "-f", "-")
		time.Sleep(time.Minute)
		s.rejects("raise the quota", "restore", "shop", "--at", "0s", "--yes")
	})
}

func TestARestoreWarnsOfAVeleroRestoreHook(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		const hook = "metadata: {labels: {app: db}, annotations: {post.hook.restore.velero.io/command: load}}"
		s.applyShop("shop", strings.Replace(s.manifestsWith(1), "metadata: {labels: {app: db}}", hook, 1))
		s.run("", "backup", "now")
		s.expectText(s.run("", "restore", "shop", "--at", "0s", "--dry-run"), "has a Velero restore hook")
	})
}

func TestARestoreAsksBeforeItCreatesOtherObjects(t *testing.T) {
	withShop(t, 0, func(s *shop) {
		s.applyShop("shop", s.manifestsWith(1))
		s.run("", "backup", "now")
		s.deleteNamespace()
		s.rejects("confirmation requires a terminal", "restore", "application/shop", "--at", "0s")
		s.run("", "restore", "application/shop", "--at", "0s", "--yes")
		s.expect("first", 1)
	})
}
