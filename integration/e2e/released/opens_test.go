//go:build e2e

package released_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// imageVolumesLevel is the first feature level whose Compose services keep an image's VOLUME in a PVC. Earlier releases keep
// it with the container, which an archive omits.
const imageVolumesLevel = 5

// readerPod mounts the PVC with its name.
const readerPod = `{apiVersion: v1, kind: Pod, metadata: {name: %[1]s}, spec: {restartPolicy: Never,
  containers: [{name: c, image: busybox, command: [cat, /data/file], volumeMounts: [{name: data, mountPath: /data}]}],
  volumes: [{name: data, persistentVolumeClaim: {claimName: %[1]s}}]}}`

// TestReleasedClusterOpens checks the previous release's cluster. TestOlderClustersOpen checks the other releases.
func TestReleasedClusterOpens(t *testing.T) { checkClusterOpens(t, harness.LatestRelease()) }

// checkClusterOpens starts the server and the agents on the directories that a release has left, and checks the
// applications' files and every copy of their volumes. TestRecordCluster shows what the directories contain.
func checkClusterOpens(t *testing.T, r harness.Release) {
	c := newRecordedCluster(t, r)
	c.open()
	c.checkApplications()
	// From level 7 on, a lost standby would be replaced by a default standby.
	c.run(`muster volume list -n default -o json | grep -E '"(Current|Stale)"'`)
	c.run("muster upgrade confirm")
	if r.Level >= trashAndGitLevel {
		c.run("muster git sync wiki")
	}
	c.checkCopies()
	c.checkApplications()
	c.checkNextDeployment()
}

func (c recordedCluster) open() {
	c.run("tar --extract --xattrs --xattrs-include='*' --numeric-owner --file " + c.archive())
	c.run(packImages)
	c.renewCertificates()
	c.dev.MustDev(c, "up")
	c.serveGit()
}

// renewCertificates replaces the certificates that expire a year after the recording. The server renews its own. A trash
// entry needs no such help, because a starting agent keeps expired entries for six hours.
func (c recordedCluster) renewCertificates() {
	ca, err := pki.LoadCA(join.PKIDir(filepath.Join(c.dev.Dir, "server1")))
	harness.Must(c, err)
	for _, node := range []string{"node1", "node2"} {
		pair, err := join.LoadPair(filepath.Join(c.dev.Dir, node), "node")
		harness.Must(c, err)
		_, err = pair.Reissue(ca)
		harness.Must(c, err)
	}
	c.run("muster certificate renew --data-dir server1 --kubeconfig kubeconfig")
}

func (c recordedCluster) checkApplications() {
	c.Helper()
	for _, project := range c.projects() {
		c.checkFiles(project)
		c.expect(inDeployment(project, "db", "cat /data/migrate /data/seed"), "migrated seeded")
	}
	c.expect(inDeployment("default", "ledger", "cat /data/file"), "live")
	c.run(listTemplates + " | diff templates -")
}

func (c recordedCluster) checkFiles(project string) {
	c.Helper()
	const files = "cat /data/own /files/own /files/uploaded; hostname"
	c.expect(inDeployment(project, "db", files), fmt.Sprintf("%[1]s:/data %[1]s:/files uploaded database", project))
	if c.release.Level >= imageVolumesLevel {
		c.expect(inDeployment(project, "db", "cat /data/db/own /cache/own"), fmt.Sprintf("%[1]s:/data/db %[1]s:/cache", project))
	}
	c.expect(inDeployment(project, "queue", `[ "$(hostname)" = "$(cat /data/hostname)" ] && echo same || hostname`), "same")
}

// checkCopies restores the snapshot, the backup and the trash entry, and promotes the standby.
func (c recordedCluster) checkCopies() {
	c.run("muster restore pvc/data -n default --yes --at snapshot/data-first --as snapshot")
	c.expectInPVC("default", "snapshot")
	c.run("muster restore pvc/data -n default --yes --at backup/$(cat backup-name) --as backup")
	c.expectInPVC("default", "backup")
	if c.release.Level >= trashAndGitLevel {
		c.run("muster restore pvc/data -n deleted --yes --as trash")
		c.expectInPVC("deleted", "trash")
	}
	c.run("muster volume promote data -n default")
}

// checkNextDeployment replaces the servers' pods, as the first deployment after an upgrade may do.
func (c recordedCluster) checkNextDeployment() {
	c.run("muster compose -f project/compose.yaml up --force-recreate db queue")
	c.checkFiles("shop")
}

// expectInPVC checks that a PVC's file contains the PVC's name.
func (c recordedCluster) expectInPVC(namespace, name string) {
	c.Helper()
	c.dev.PipeToKubectl(c, "---\n"+fmt.Sprintf(readerPod, name), "create", "-n", namespace, "-f", "-")
	c.run("kubectl wait --for=jsonpath={.status.phase}=Succeeded -n " + namespace + " pod/" + name + " --timeout=100s")
	c.expect("kubectl logs -n "+namespace+" "+name, name)
}

// expect repeats a command until it succeeds, because its pod may be starting. It then compares the words of the output.
func (c recordedCluster) expect(command, want string) {
	c.Helper()
	const done = "succeeded"
	out := c.shell.Wait(c, command+" && echo "+done, done)
	got := strings.Join(strings.Fields(strings.TrimSuffix(out, done+"\n")), " ")
	if got != want {
		c.Errorf("%s printed %q, want %q", command, got, want)
	}
}
