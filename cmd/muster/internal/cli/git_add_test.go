package cli_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey/recoverykeytest"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/sdk"
)

func TestGitAddRejectsMistakesWithoutQuotingCredentials(t *testing.T) {
	t.Setenv("KUBECONFIG", "/none")
	for _, c := range []struct {
		command string
		code    int
		want    string
	}{
		{"git add https://me:hunter2@git.invalid/a", 2, "source's name"},
		{"git add shop https://me:hunter2@git.invalid/a", 2, "--token-file"},
		{"git add shop https://hunter2@git.invalid/a --path a b", 2, "quote a pattern"},
		{gitAddShop + " --token=hunter2", 2, "--token-file"},
		{gitAddShop + " --token-file hunter2", 1, "no such file"},
		{gitAddShop + " --token-file -", 1, "empty"},
		{gitAddShop + " --token-file - --env-file -", 2, "only one"},
		{gitAddShop + " --proxy http://me:hunter2@proxy.invalid", 2, "--proxy-file"},
		{gitAddShop + " --ca-file " + gitFile(t, "-----BEGIN PRIVATE KEY-----\nhunter2"), 1, "private key"},
		{gitAddShop + " --env-file " + gitFile(t, "$ANSIBLE_VAULT;1.1;AES256\n6238"), 1, "decrypt"},
		{gitAddShop + " --env-file " + gitFile(t, `A="hunter2`), 1, "unterminated"},
		{gitAddShop + " --env-file a=" + gitFile(t, `A="hunter2`), 1, "unterminated"},
		{gitAddShop + " --env-file PASSWORD=hunter2", 1, "no such file"},
		{gitAddShop + " --env-file ../a=" + gitFile(t, "A=hunter2"), 1, "relative to the repository's root"},
		{gitAddShop + " --env-file a=- --env-file b=-", 2, "only one"},
		{gitAddShop + " --age-key-file " + gitFile(t, "hunter2"), 1, "not a valid age key"},
		{gitAddShop + " --age-key-file " + gitFile(t, recoverykeytest.File), 1, "recovery key"},
		{gitAddShop + " --age-key=hunter2", 2, "--age-key-file"},
		{gitAddShop + ` --path a\..\..`, 2, "outside"},
		{gitAddShop + " --path ../a", 2, "outside"},
		{gitAddShop + " --interval 0", 2, "suspend"},
		{gitAddShop + " --domain shop.invalid", 2, "=HOST"},
		{gitAddShop + " --host-key=", 2, "empty"},
		{gitAddShop + " --dry-run --rescan", 1, "only to an SSH URL"},
		{gitAddShop + " --dry-run -n muster-git", 1, "reserved"},
	} {
		code, out := gitWithStdin("", c.command)
		if code != c.code || !strings.Contains(out, c.want) || strings.Contains(out, "hunter2") {
			t.Errorf("muster %s: code %d: %s", c.command, code, out)
		}
	}
}

func TestGitAddChangesOnlyWhatIsGiven(t *testing.T) {
	f := newGitFixture(t)
	code, out := gitWithStdin("\xff\xfet\x001\x00\r\x00\n\x00", gitAddShop+" --ref v1 --path deploy --token-file -")
	if code != 0 || strings.Contains(out, "Warning") {
		t.Fatalf("code %d: %s", code, out)
	}
	before := f.secret()
	f.setStatus(gitStatusWith(gitstatus.Target{State: gitstatus.Deployed}))
	prints(t, 0, "git suspend shop")
	prints(t, 0, "git add shop --ref= --env-file "+gitFile(t, "\ufeffA=b\r\n"), "updated", "is suspended")
	after := f.secret()
	if after.UID != before.UID || string(after.Data[settings.Token]) != "t1" || string(after.Data[settings.EnvFile]) != "A=b\n" {
		t.Errorf("the Secret has %q", after.Data)
	}
	prints(t, 0, "git status shop", `Ref: +the default branch`, `Paths: +deploy`, "abcdef0")

	code, out = gitWithStdin("", "git add shop https://other.invalid/shop.git")
	if code != 1 || f.settings().URL != gitURL {
		t.Fatalf("the URL changed without a confirmation: %s", out)
	}
	prints(t, 0, "git add shop https://other.invalid/shop.git --yes", "deletes the source's token")
	if f.secret().Data[settings.Token] != nil {
		t.Error("the token goes to another server")
	}

	prints(t, 0, "git remove shop --dry-run", "save it first")
	succeeds(new(sdk.Transaction).Delete(after).Commit(t.Context(), f.api))
	prints(t, 1, "git add shop", "Secret of source shop was deleted")
	prints(t, 0, "git add shop --env-file=")
}

func TestGitAddOfSeveralSourcesCreatesTheirNamespaceOnce(t *testing.T) {
	newGitFixture(t)
	var additions sync.WaitGroup
	for i := range 8 {
		additions.Go(func() {
			code, out := gitWithStdin("", fmt.Sprintf("git add source%d %s --wait=false --cluster-admin", i, gitURL))
			if code != 0 {
				t.Errorf("source%d: code %d: %s", i, code, out)
			}
		})
	}
	additions.Wait()
}

func TestGitAddPinsHostKeysAndKeepsTheDeployKey(t *testing.T) {
	f := newGitFixture(t)
	key := newGitHostKey(t)
	other := newGitHostKey(t)
	add := "git add shop " + serveHostKeys(t, key)
	code, out := gitWithStdin("", add)
	if code != 1 || !strings.Contains(out, key.fingerprint) {
		t.Fatalf("code %d: %s", code, out)
	}
	prints(t, 1, add+" --yes --host-key "+other.fingerprint, "no host key matches")
	prints(t, 0, "git list", "No sources")

	prints(t, 0, add+" --host-key "+key.fingerprint, `(?m)^ssh-ed25519 \S+ muster-git-shop$`, "muster git sync shop")
	deployKey := string(f.secret().Data[settings.SSHKey])
	expectPinned := func(want gitHostKey) {
		t.Helper()
		got := f.settings().KnownHosts
		if !strings.Contains(got, want.public) || strings.Count(got, "\n") != 1 || string(f.secret().Data[settings.SSHKey]) != deployKey {
			t.Errorf("the deploy key has changed, or the wrong keys are pinned:\n%s", got)
		}
	}
	expectPinned(key)
	prints(t, 0, add+" --wait=false --known-hosts-file "+gitFile(t, other.public+"\r\nelsewhere.invalid "+key.public))
	prints(t, 0, add+" --wait=false --yes")
	expectPinned(other)
	prints(t, 0, "git add shop --wait=false --rescan --yes", "None of them is a pinned key")
	expectPinned(key)
	prints(t, 0, "git add shop --new-key", "Add this deploy key")
	if string(f.secret().Data[settings.SSHKey]) == deployKey {
		t.Error("--new-key kept the key")
	}
}

func TestGitAddPinsOnlyTheConfirmedKeyThatTheRunnerSees(t *testing.T) {
	f := newGitFixture(t)
	genuine := newGitHostKey(t)
	forged := newGitHostKey(t)
	offer := func(settings.Requests) gitstatus.Status {
		return gitstatus.Status{Failure: &gitstatus.Failure{Cause: gitstatus.CauseHostKey, HostKeys: []string{forged.public, genuine.public}}}
	}
	f.withRunner(offer, func() {
		prints(t, 0, "git add shop "+serveHostKeys(t)+" --host-key "+genuine.fingerprint, "the cluster reads")
	})
	pinned := f.settings().KnownHosts
	if !strings.Contains(pinned, genuine.public) || strings.Contains(pinned, forged.public) {
		t.Errorf("pinned:\n%s", pinned)
	}
}

func TestGitAddAdoptsNothing(t *testing.T) {
	f := newGitFixture(t)
	for _, kind := range []string{"Secret", "ConfigMap", "ServiceAccount"} {
		name := strings.ToLower(kind)
		f.apply("apiVersion: v1\nkind: " + kind + "\nmetadata: {name: muster-git-" + name + "}")
		prints(t, 1, "git add "+name+" "+gitURL+" -n default", kind+" .* does not belong")
		prints(t, 1, "git remove --yes "+name, "not found")
	}
	if len(f.labelled()) > 0 {
		t.Errorf("created %v", f.labelled())
	}
}

func TestGitAddWarnsOnlyOfAPrivilegedNamespace(t *testing.T) {
	f := newGitFixture(t)
	if code, out, errs := run(strings.Fields(gitAddShop + " -n default")...); code != 0 || strings.Contains(out+errs, "privileged") {
		t.Errorf("without a label: code %d\n%s%s", code, out, errs)
	}
	f.apply(coreYAML("Namespace", "default, labels: {pod-security.kubernetes.io/enforce: privileged}"))
	prints(t, 0, gitAddShop+" -n default", "allows privileged pods")
}

func TestGitDryRunNeedsNoClusterAndDefinesARestrictedRunner(t *testing.T) {
	t.Setenv("KUBECONFIG", "/none")
	prints(t, 0, gitAddShop+" --dry-run", "enforce: baseline")
	text := prints(t, 0, gitAddShop+" --dry-run --cluster-admin -n apps", "enforce: restricted")
	f := newGitFixture(t)
	f.apply(text)
	prints(t, 0, "git suspend shop")
	f.apply(text)
	prints(t, 0, "git status shop", "Suspended", "cluster-admin", "Default namespace: +apps")

	deployment := succeeds(sdk.Get[*appsv1.Deployment](t.Context(), f.api, gitstatus.AdminNamespace, gitObject))
	if deployment.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType {
		t.Error("the runner has no fast failover")
	}
	template := deployment.Spec.Template
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.Namespace = gitstatus.AdminNamespace
	pod.Name = "runner"
	succeeds(sdk.Create(t.Context(), f.api, pod, sdk.DryRun()))
	if len(pod.Spec.Volumes) > 0 || !slices.Contains(nodefeatures.Required(pod), nodefeatures.DockerCompat) {
		t.Error("the runner could block a drain, or run on a kubelet's node")
	}
}

func TestGitWorksWithAccessToOneNamespace(t *testing.T) {
	f := newGitFixture(t)
	f.apply(`
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: team}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: ann, namespace: team}
  subjects: [{kind: User, name: ann}]
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}`)
	path := filepath.Join(t.TempDir(), "ann")
	prints(t, 0, "token user ann --output "+path)
	asAnn := " --kubeconfig " + path
	prints(t, 1, "git list"+asAnn, "--namespace")
	config := succeeds(clientcmd.LoadFromFile(path))
	config.Contexts[config.CurrentContext].Namespace = "team"
	noError(t, clientcmd.WriteToFile(*config, path))

	prints(t, 1, gitAddShop+" --cluster-admin"+asAnn, "You need the role cluster-admin")
	prints(t, 0, gitAddShop+asAnn, "added in namespace team")
	prints(t, 0, "git list"+asAnn, "shop +team +Syncing")
	prints(t, 0, "__complete git sync"+asAnn+" s", `(?m)^shop$`)

	// A tenant's source gains neither an administrator's token nor an administrator's permissions.
	claim := map[string]any{"data": map[string]string{settings.Key: settings.Settings{URL: gitURL, ClusterAdmin: true}.Encode()}}
	succeeds(sdk.MergePatch[*corev1.ConfigMap](t.Context(), f.api, "team", gitObject, "", claim))
	prints(t, 1, "git add shop --token-file "+gitFile(t, "t"), "add --namespace team")
	prints(t, 0, "git add shop --wait=false --ref v2")
	if slices.Contains(f.labelled(), "ClusterRoleBinding/"+gitObject) {
		t.Error("the settings made the source an administrator")
	}

	prints(t, 0, "git remove shop --yes"+asAnn, "Source shop removed")
	if len(f.labelled()) > 0 {
		t.Errorf("left behind: %v", f.labelled())
	}
}
