//go:build long

package volumes_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/doctest/page"
)

const backedUpPod = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: notes}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - {name: c, image: busybox, command: [sleep, "10000"], volumeMounts: [{name: notes, mountPath: /notes}]}
  volumes:
  - {name: notes, persistentVolumeClaim: {claimName: notes}}
`

// backupCluster has one server, and one node that runs backedUpPod.
type backupCluster struct {
	*harness.Cluster

	t       *testing.T
	kubectl harness.Kubectl
}

func newBackupCluster(t *testing.T, serverFlags ...string) backupCluster {
	for i, flag := range serverFlags {
		serverFlags[i] = "--extra-server-flag=" + flag
	}
	c, kubectl := harness.NewExampleCluster(t, 1, 1, serverFlags...)
	kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: backedUpPod})
	kubectl.Do(t, harness.Step{Args: "wait --for=condition=Ready pod/writer --timeout=2m"})
	return backupCluster{c, t, kubectl}
}

// backup runs `muster backup`, whose output must match a regular expression.
func (c backupCluster) backup(fails bool, want string, args ...string) {
	c.t.Helper()
	out, err := harness.Run(c.t.Context(), "", harness.Muster(), append([]string{"backup", "--kubeconfig", c.Kubeconfig()}, args...)...)
	c.t.Logf("muster backup %v\n%s", args, out)
	if (err != nil) != fails || !regexp.MustCompile(want).MatchString(out) {
		c.t.Fatalf("want %q, got the error %v", want, err)
	}
}

func (c backupCluster) shell(script string) string {
	c.t.Helper()
	return harness.MustRun(c.t, "bash", "-euo", "pipefail", "-c", script)
}

// TestBackupOfDeletedVolumeNeedsOnlyTheKey runs the commands of "Restore a volume without Muster" in the manual, after
// a backup that failed and a key rotation.
func TestBackupOfDeletedVolumeNeedsOnlyTheKey(t *testing.T) {
	const describe = `find . -printf '%p %y %U:%G %m %n %T@ %l\n' | sort; getfattr -d file; cat file; cksum sparse`
	dir, work := t.TempDir(), t.TempDir()
	c := newBackupCluster(t, "--backup-to="+dir)
	volume := c.kubectl.Output(t, "get", "pv", "-o", `jsonpath={.items[0].metadata.annotations.muster\.io/path}`)
	want := c.MustDev(c.t, "exec", "node1", "--", "sh", "-ec", "cd "+volume+`
		echo precious >file; chown 12:34 file; chmod 4750 file; setfattr -n user.a -v b file
		ln file hard; ln -s file soft; mkdir -m 1700 dir; truncate -s 64M sparse; echo end >>sparse; `+describe)
	c.backup(false, "pending")
	c.backup(false, "Volumes backed up: 1 of 1", "now")

	c.MustDev(c.t, "kill", "node1")
	c.backup(true, "default/notes", "now")
	c.MustDev(c.t, "start", "node1")
	c.kubectl.Do(t, harness.Step{Args: "delete pod/writer pvc/notes --ignore-not-found"})
	c.kubectl.Do(t, harness.Step{Args: "get pv", Want: "No resources found", Poll: true})
	harness.MustRun(t, harness.Muster(), "rotate", "recovery-key", work+"/recovery.key", "--kubeconfig", c.Kubeconfig())
	c.backup(false, "test restore succeeded", "now")
	c.MustDev(c.t, "stop")

	manual, err := page.Read(filepath.Join(harness.Root(), "docs/how-to/volume-backups.md"))
	if err != nil {
		t.Fatal(err)
	}
	var steps []string
	for _, block := range manual.Blocks {
		if block.Section == "restore-a-volume-without-muster" {
			steps = append(steps, strings.NewReplacer("/backups", dir, "shop/data-0", "default/notes").Replace(block.Text.Text))
		}
	}
	line := strings.Fields(c.shell(steps[0]))
	script := strings.NewReplacer("CLUSTER/REPOSITORY", filepath.Base(filepath.Dir(strings.Split(line[0], ":")[0]))+"/"+line[1], "SNAPSHOT", line[2]).
		Replace("cd " + work + "; export RESTIC_CACHE_DIR=cache\n" + strings.Join(steps[1:], "\n"))
	t.Log(c.shell(script + `
		grep -m1 ^AGE-SECRET-KEY recovery.key >new.key; age -d -i new.key "$RESTIC_REPOSITORY.age" >/dev/null
		if restic restore --help | grep -e --sparse; then
			restic restore ` + line[2] + ` --sparse --target holes; [ "$(stat -c %b holes/data/sparse)" -lt 8192 ]
		fi`))
	if got := c.shell("cd " + work + "/restored/data; " + describe); got != want {
		t.Errorf("restic restored\n%s\nwant\n%s", got, want)
	}
}
