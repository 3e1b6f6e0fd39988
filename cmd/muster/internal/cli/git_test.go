package cli_test

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

func TestGitSyncReportsOnlyWhatItVerified(t *testing.T) {
	f := newGitFixture(t)
	prints(t, 0, gitAddShop)
	deployed := gitStatusWith(gitstatus.Target{State: gitstatus.Deployed, Digest: "1"})
	unreachable := deployed
	unreachable.Failure = &gitstatus.Failure{Cause: gitstatus.CauseHostKey, Message: "new\x1b[2Jkey"}
	unmatched := deployed
	unmatched.Failure = &gitstatus.Failure{Cause: gitstatus.CauseNoTargets, Message: "no match"}
	retrying := gitstatus.Target{State: gitstatus.Deploying, Failure: &gitstatus.Failure{Cause: gitstatus.CauseDeploy}}
	for _, c := range []struct {
		status gitstatus.Status
		code   int
		want   string
	}{
		{gitStatusWith(gitstatus.Target{State: gitstatus.RolledBack}), 1, "deploy: RolledBack"},
		{gitStatusWith(gitstatus.Target{State: "FromTheFuture"}), 1, "1 failed target"},
		{gitStatusWith(retrying), 1, "deploy: DeployFailed"},
		{deployed, 0, "deploy: deployed\nCommit abcdef0 is deployed"},
		{unreachable, 1, `new \[2Jkey\n.*muster git add shop --rescan`},
		{unmatched, 1, "no match"},
		{deployed, 0, "Skipped 1 unchanged target"},
	} {
		respond := func(settings.Requests) gitstatus.Status { return c.status }
		f.withRunner(respond, func() { prints(t, c.code, "git sync shop", c.want) })
	}
	prints(t, 0, "git list -o json", `"state": "Deployed"`)
	prints(t, 1, "git sync shop --timeout 300ms", "timed out.*git status shop") // The earlier result does not count.
}

func TestGitExplainsAndRepairsTheRunner(t *testing.T) {
	f := newGitFixture(t)
	prints(t, 0, gitAddShop)
	patch := func(subresource, text string) {
		succeeds(sdk.Patch[*appsv1.Deployment](t.Context(), f.api, "shop", gitObject, subresource, types.MergePatchType, []byte(text)))
	}
	patch("", `{"spec": {"replicas": 0}}`)
	prints(t, 0, gitAddShop)
	prints(t, 1, "git sync shop", "0 replicas.*muster git resume shop")
	prints(t, 0, "git suspend shop")
	prints(t, 1, "git sync shop", "is suspended")
	prints(t, 0, "git resume shop")
	noError(t, sdk.Delete[*rbacv1.RoleBinding](t.Context(), f.api, "shop", gitObject, sdk.DeleteOptions{}))
	prints(t, 1, "git sync shop", "RoleBinding muster-git-shop is missing.*muster git add shop")
	prints(t, 0, "git add shop --wait=false")
	patch("status", `{"status": {"conditions": [{"type": "ReplicaFailure", "status": "True", "message": "exceeded quota"}]}}`)
	prints(t, 0, "git status shop", "NotRunning", "cannot be created: exceeded quota")
}

func TestGitPruneConfirmsUIDsAndVerifiesTheResult(t *testing.T) {
	f := newGitFixture(t)
	prints(t, 0, gitAddShop)
	prints(t, 0, "git prune shop", "Nothing is held")
	f.apply(`
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}`)
	old := succeeds(sdk.Create(t.Context(), f.api, &corev1.Secret{Namespace: "shop", Name: "old"}))
	vanished := gitStatusWith(gitstatus.Target{State: gitstatus.Vanished, HeldCount: 3, Held: []gitstatus.Held{
		{Kind: "Namespace", Name: "shop", UID: "used", InUse: true},
		{Kind: "Secret", Namespace: "shop", Name: "old", UID: old.UID},
		{Kind: "PersistentVolumeClaim", Namespace: "shop", Name: "data", UID: "other"},
	}})
	f.setStatus(gitStatusWith(gitstatus.Target{State: gitstatus.Vanished, Project: "shop", Warnings: []string{"run compose down"}}))
	prints(t, 0, "git prune shop", `run compose down\s+to keep .* --target deploy --forget`)
	f.setStatus(vanished)
	prints(t, 1, "git prune shop namespace/shop --yes", "in use")
	prints(t, 0, "git prune shop --dry-run", "Secret shop/old", `with the data of PVC data \(1Gi`)
	prints(t, 1, "git prune shop pvc/old --yes", "not held")
	prints(t, 1, "git prune shop --target other --yes", "no target other")
	code, _ := gitWithStdin("", "git prune shop")
	if code != 1 || f.requests().Prune.ID != 0 {
		t.Fatal("a deletion was requested without a confirmation")
	}

	f.withRunner(func(settings.Requests) gitstatus.Status { return vanished }, func() {
		prints(t, 1, "git prune shop --forget --yes", "did not forget")
		request := f.requests().Prune
		if len(request.UIDs) > 0 || !slices.Equal(request.Forget, []string{"deploy"}) {
			t.Errorf("--forget requested %+v", request)
		}
		prints(t, 1, "git prune shop secret/old --yes", `did not delete:\s+Secret shop/old`)
	})
	remove := func(r settings.Requests) gitstatus.Status {
		if !slices.Equal(r.Prune.UIDs, []types.UID{old.UID}) || r.Prune.ID != r.ID {
			t.Errorf("requested %+v", r)
		}
		succeeds(new(sdk.Transaction).Delete(old).Commit(t.Context(), f.api))
		return gitstatus.Status{}
	}
	f.withRunner(remove, func() { prints(t, 0, "git prune shop secret/old --yes", "Secret shop/old deleted") })
}

func TestGitRemoveLeavesOnlyTheNamespace(t *testing.T) {
	f := newGitFixture(t)
	prints(t, 0, gitAddShop)
	prints(t, 1, gitAddShop+" --cluster-admin", "cannot be changed")
	prints(t, 0, "git add home "+gitURL+" --cluster-admin --wait=false", "namespace muster-git")
	prints(t, 0, "git remove shop --dry-run", "Secret muster-git-shop")
	prints(t, 0, "git remove shop --yes")
	if !slices.Contains(f.labelled(), "ClusterRoleBinding/muster-git-home") {
		t.Fatalf("the other source has %v", f.labelled())
	}
	noError(t, sdk.Delete[*corev1.ConfigMap](t.Context(), f.api, gitstatus.AdminNamespace, "muster-git-home", sdk.DeleteOptions{}))
	prints(t, 0, "git remove home --yes")
	if len(f.labelled()) > 0 {
		t.Errorf("left behind: %v", f.labelled())
	}
	if succeeds(sdk.Get[*corev1.Namespace](t.Context(), f.api, "", "shop")).DeletionTimestamp != nil {
		t.Error("the namespace is being deleted")
	}
	prints(t, 0, "git list -o json", `^\[\]`)
}
