package stateful_test

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

// reversal returns the arguments of the command that a restore's output recommends.
func (s *shop) reversal(output string) []string {
	s.t.Helper()
	_, command, found := strings.Cut(output, "run: muster ")
	if !found {
		s.t.Fatalf("the restore names no reversal:\n%s", output)
	}
	return append(strings.Fields(command), "--yes")
}

func (s *shop) rejects(want string, args ...string) {
	s.t.Helper()
	_, _, err := s.user.Run(s.ctx, "", args...)
	if err == nil || !strings.Contains(err.Error(), want) {
		s.t.Errorf("%v: got %v, want %q", args, err, want)
	}
}

func TestRestoreKeepsTheVolumeAndCanBeReversed(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "volume", "snapshot", "db-0", "-n", "shop")
		s.write("second")
		before := s.volume().UID
		s.rejects("choose a restore point", "restore", "shop", "--yes")
		s.rejects("confirmation requires a terminal", "restore", "shop", "--at", "0s")

		reversal := s.reversal(s.run("", "restore", "shop", "--at", "0s", "--yes"))
		s.expect("first", 1)
		s.run("", "restore", "statefulset/db", "--at", "0s", "--yes") // A time never selects replaced data.
		s.expect("first", 1)
		for range 2 { // The restore point stays.
			s.write("third")
			s.run("", reversal...)
			s.expect("second", 1)
		}
		if s.volume().UID != before {
			s.t.Error("the PVC has another PersistentVolume")
		}
	})
}

func TestRestoreOfACopyChangesNothing(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		s.write("second")
		s.run("", "restore", "pvc/"+shopClaim, "--at", "0s", "--as", "check")
		s.expectIn("check", "first")
		s.expect("second", 2)
	})
}

func TestRestoreOfADeletedNamespaceNeedsNoChoice(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.run("", "backup", "now")
		s.write("second")
		s.deleteNamespace()
		s.run("", "restore", "shop")
		s.expect("second", 1)
	})
}

func TestRestoreOfADeletedNamespaceWithoutATrash(t *testing.T) {
	withShop(t, 0, func(s *shop) {
		s.run("", "backup", "now")
		s.deleteNamespace()
		s.rejects("choose a restore point", "restore", "shop")
		s.run("", "restore", "shop", "--at", "0s")
		s.expect("first", 1)
	})
}

func TestRestorePrefersARetainedVolumeToABackup(t *testing.T) {
	for _, target := range []string{"shop", "pvc/" + shopClaim} {
		withShop(t, 7, func(s *shop) {
			retain := map[string]any{"spec": map[string]string{"persistentVolumeReclaimPolicy": "Retain"}}
			must(sdk.MergePatch[*corev1.PersistentVolume](s.ctx, s.Client, "", s.volume().Name, "", retain))
			s.run("", "backup", "now")
			s.write("second")
			s.deleteNamespace()
			s.run("", "restore", target)
			time.Sleep(10 * time.Second)
			s.expectIn(shopClaim, "second")
		})
	}
}

func TestRestoreAfterTheNamespaceWasDeployedAgain(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		s.deleteNamespace()
		s.deploy(1)
		s.write("new")
		reversal := s.reversal(s.run("", "restore", "shop", "--at", "0s", "--yes"))
		s.expect("first", 1)
		s.run("", reversal...)
		s.expect("new", 1)
	})
}

func TestPromotionCancelsARestore(t *testing.T) {
	withShop(t, 7, func(s *shop) {
		anywhere := map[string]any{"spec": map[string]any{"template": map[string]any{"spec": map[string]any{"nodeSelector": nil}}}}
		must(sdk.MergePatch[*appsv1.StatefulSet](s.ctx, s.Client, "shop", "db", "", anywhere))
		time.Sleep(time.Minute)
		standby := map[string]any{"metadata": map[string]any{"annotations": map[string]string{localvolume.AnnotationStandby: "true"}}}
		must(sdk.MergePatch[*corev1.PersistentVolume](s.ctx, s.Client, "", s.volume().Name, "", standby))
		s.run("", "backup", "now")
		s.write("second")
		time.Sleep(3 * time.Minute)
		s.restore("backup", "--in-place", "--wait=false")
		time.Sleep(2 * time.Second) // The former pod is terminating.
		s.Nodes[0].Stop()
		time.Sleep(time.Minute)
		s.run("", "volume", "promote", shopClaim, "-n", "shop", "--yes")
		s.Nodes[0].Start()
		time.Sleep(5 * time.Minute)

		s.expect("second", 2)
		if restoring, _ := localvolume.RestoringOf(s.claims()[0]); !strings.Contains(restoring.Failure, "failed over") {
			s.t.Errorf("the PVC reports %+v, want the failure", restoring)
		}
		if held := s.volume().Annotations[localvolume.AnnotationHeld]; held != "" {
			s.t.Errorf("the volume is still held for restore %s", held)
		}
	})
}
