package restore

import (
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// restoreClaimFrom restores the namespace default from a state, and returns the report about its PVC.
func (w *world) restoreClaimFrom(saved state.View, into string, dryRun bool) (about *report) {
	w.t.Helper()
	n := w.newNamespace(&volumev1.RestoreNamespaceRequest{Namespace: "default", TargetNamespace: into})
	n.dryRun, n.send = dryRun, func(r *report) error {
		if r.GetSubject() == "PersistentVolumeClaim/data" {
			about = r
		}
		return nil
	}
	must(w.t, n.extract(saved, "b", &backup.Summary{Server: "s"}))
	must(w.t, n.restore(w.ctx()))
	return about
}

func TestOnlyARestoredClaimMayBeKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, saveOrigin(w.config.DataDir, w.from.Location, storage.S3Config{}))
		saved := w.view()
		if r := w.restoreClaimFrom(saved, "default", false); r.GetState() != failed {
			t.Errorf("the original: %v", r)
		}
		before := w.view().Revision()
		if r := w.restoreClaimFrom(saved, "copy", true); r.GetState() != created || w.view().Revision() != before {
			t.Errorf("the dry run: %v, revision %d after %d", r, w.view().Revision(), before)
		}
		w.restoreClaimFrom(saved, "copy", false)
		if r := w.restoreClaimFrom(saved, "copy", false); r.GetState() != exists {
			t.Errorf("during the restore: %v", r)
		}
		w.provision("copy", "old", corev1.PersistentVolumeReclaimDelete)
		w.run()
		if r := w.restoreClaimFrom(saved, "copy", false); r.GetState() != exists || len(w.filled) != 1 {
			t.Errorf("after the restore: %v, filled %v", r, w.filled)
		}
	})
}

func TestRetainedVolumeIsBoundAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		saved, name := w.view(), w.volume("default").Name
		_, err := w.objects.Transact(w.ctx(), w.remove(w.claim("default")), false)
		must(t, err)
		r := w.restoreClaimFrom(saved, "default", false)
		if pv := w.volume("default"); r.GetState() != created || pv == nil || pv.Name != name || pv.Spec.ClaimRef.UID != "" || len(Pinned(w.view())) > 0 {
			t.Errorf("%v: %v", r, pv)
		}
	})
}

func TestCopyGrantsItsOwnServiceAccounts(t *testing.T) {
	for _, c := range []struct{ kind, namespace, name, want string }{
		{"ServiceAccount", "shop", "app", "copy/app"},
		{"ServiceAccount", "other", "app", "other/app"},
		{"User", "", "system:serviceaccount:shop:app", "/system:serviceaccount:copy:app"},
		{"User", "", "system:serviceaccount:shop2:app", "/system:serviceaccount:shop2:app"},
		{"Group", "", "system:serviceaccounts:shop", "/system:serviceaccounts:copy"},
		{"Group", "", "system:serviceaccounts:shop2", "/system:serviceaccounts:shop2"},
	} {
		got := moveSubject(rbacv1.Subject{Kind: c.kind, Namespace: c.namespace, Name: c.name}, "shop", "copy")
		if got.Namespace+"/"+got.Name != c.want {
			t.Errorf("%v: %v", c, got)
		}
	}
}

func TestWaitingRestoreSaysWhyItsPodHasNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.restoreCluster(true)
		pod := stored.Get[corev1.Pod](w.view(), "pods", "default", "db")
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "no node matches"}}
		put, err := stored.Rewrite(w.view(), "pods", pod)
		must(t, err)
		must(t, w.apply(w.ctx(), put))
		r, _ := requestOf(w.view(), string(w.claim("default").UID))
		if got, _ := w.progress(w.view(), r); !strings.Contains(got.GetMessage(), "pod db: no node matches") {
			t.Errorf("the report: %v", got)
		}
	})
}
