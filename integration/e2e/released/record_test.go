//go:build long

package released_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

var recordVersion = flag.String("record", "", "the release whose cluster TestRecordCluster records, such as v0.6.0")

// createRepository commits the project under another name, and a target with manifests.
const createRepository = `set -e
export GIT_CONFIG_NOSYSTEM=1 GIT_CONFIG_GLOBAL=/dev/null
mkdir -p work/plain
cp -r project work/stack
sed -i 's/^name: shop/name: wiki/' work/stack/compose.yaml
kubectl create configmap settings --from-literal=origin=git --dry-run=client -o yaml >work/plain/settings.yaml
git init --quiet --bare --initial-branch=main --template= wiki.git
git --git-dir=wiki.git --work-tree=work add --all
git --git-dir=wiki.git --work-tree=work -c user.name=Ada -c user.email=ada@example.com -c core.logAllRefUpdates=false commit --quiet -m first
rm -r work`

// hideMachine replaces the IDs that a node reports. Every machine then opens the cluster as after a reboot.
const hideMachine = `set -e
echo 0123456789abcdef0123456789abcdef >/run/machine-id
echo 01234567-89ab-cdef-0123-456789abcdef >/run/boot-id
mount --bind /run/machine-id /etc/machine-id
mount --bind /run/boot-id /proc/sys/kernel/random/boot_id`

// writeArchive omits images, binaries, logs and reserved space. It keeps extended attributes, in which an agent records a
// volume's PVC.
const writeArchive = `set -e
rm -rf images logs node?/containerd node?/files node?/runtime/log-writer server1/raft/log/spare server1/raft/snapshots.ballast
for segment in server1/raft/log/*.wal; do fallocate --dig-holes "$segment"; done
tar --create --gzip --sparse --xattrs --xattrs-include='*' --numeric-owner --sort=name --file "$ARCHIVE" .`

// TestRecordCluster is not a test, but the recorder that `make record-cluster` runs. It creates data with a release's own
// commands, and stores the stopped cluster in testdata.
func TestRecordCluster(t *testing.T) {
	if *recordVersion == "" {
		t.Skip("run make record-cluster")
	}
	releases := harness.Releases()
	i := slices.IndexFunc(releases, func(r harness.Release) bool { return r.Version == *recordVersion })
	if i < 0 {
		t.Fatalf("scripts/releases.txt lacks %s", *recordVersion)
	}
	c := newRecordedCluster(t, releases[i])
	c.run("export OLD=" + releasedBinary(t, c.release) + ` FILES="$ROOT/integration/e2e/released/testdata/recorded"`)
	c.create()
	c.deployProjects()
	c.recordVolumes()
	c.run(listTemplates + " >templates")
	c.run("$OLD dev stop --name " + c.dev.Name + " --data-dir .")
	c.run("ARCHIVE=" + c.archive() + "\n" + writeArchive)
}

func (c recordedCluster) create() {
	c.run(hideMachine)
	for index := range c.release.Level { // muster dev takes the first subnet without a route.
		c.run(fmt.Sprintf("ip route add blackhole 10.89.%d.0/24", index))
	}
	c.run("echo 1 >/proc/sys/net/ipv4/ip_forward") // Otherwise the cluster's removal would disable forwarding.
	_, err := harness.UpBy(c.Context(), releasedBinary(c.T, c.release), c.dev.Name, c.dev.Dir, 1, 2, harness.OwnNames(),
		"--extra-server-flag=--backup-to="+c.dev.Dir+"/backups", "--extra-agent-flag=--images-dir="+c.dev.Dir+"/images")
	harness.Must(c, err)
	c.run(packImages)
	c.await(`kubectl get nodes -o jsonpath='{.items[*].status.images}' | grep -o /app:1 | wc -l`, "2")
}

// deployProjects writes the services' files from outside, so that a service that has lost its files cannot write them again.
func (c recordedCluster) deployProjects() {
	c.run(`cp -r "$FILES/project" . && $OLD compose -f project/compose.yaml up`)
	if c.release.Level >= trashAndGitLevel {
		c.run(createRepository)
		c.run("$OLD git add wiki " + c.serveGit() + " --path stack --path plain --wait")
	}
	for _, project := range c.projects() {
		c.run(inDeployment(project, "db", "for dir in /data /data/db /cache /files; do echo "+project+":$dir >$dir/own; done"))
		c.run(inDeployment(project, "queue", "hostname >/data/hostname"))
		c.await(inDeployment(project, "db", "cat /data/migrate /data/seed"), "migrated\nseeded")
	}
}

// recordVolumes gives each copy of the ledger's volume another content.
func (c recordedCluster) recordVolumes() {
	write := func(content string) string {
		return inDeployment("default", "ledger", "echo "+content+" >/data/file && echo written")
	}
	c.run(`$OLD volume snapshot-api && $OLD apply --wait -f "$FILES/ledger.yaml"`)
	c.await("kubectl get volumesnapshotclass local -o name", "/local")
	c.await(write("snapshot"), "written")
	c.run("$OLD volume snapshot pvc/data --set first")
	c.run(write("backup"))
	c.run("$OLD backup now")
	c.run("basename $(ls backups/*.age | tail -1) >backup-name")
	c.run(write("live"))
	c.run("kubectl annotate pv $(kubectl get pvc data -o jsonpath={.spec.volumeName}) muster.io/standby=true")
	c.await("$OLD volume list -n default -o json", `"Current"`)

	if c.release.Level >= trashAndGitLevel {
		const volume = `-n deleted -f "$FILES/../volume.yaml"`
		c.run("kubectl create namespace deleted && $OLD apply --wait " + volume)
		c.await("kubectl exec -n deleted writer -- sh -c 'echo trash >/data/file && echo written'", "written")
		c.run("kubectl delete " + volume)
		c.await("$OLD volume trash list -n deleted", "Deleted")
	}
}
