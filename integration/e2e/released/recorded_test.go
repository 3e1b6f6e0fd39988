//go:build e2e

package released_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// trashAndGitLevel is the first feature level whose cluster has a trash entry and a Git source.
const trashAndGitLevel = 5

// listTemplates prints every workload's pod template.
const listTemplates = `kubectl get deployments,replicasets,statefulsets,daemonsets,jobs -A ` +
	`-o jsonpath='{range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name} {.spec.template}{"\n"}{end}'`

// packImages creates the nodes' images, which an archive omits. muster image pack has no flag for a VOLUME.
const packImages = `set -e
mkdir -p images layer/bin layer/cache layer/data/db
cp "$ROOT/build/images/busybox.tar" images
cp "$(command -v busybox)" layer/bin
for applet in sh sleep cat hostname; do ln -s busybox layer/bin/$applet; done
tar -C layer -cf layer.tar .
printf '{"os":"linux","architecture":"%s","config":{"Volumes":{"/cache":{},"/data/db":{}}},"rootfs":{"type":"layers","diff_ids":["sha256:%.64s"]}}' \
	"$ARCH" "$(sha256sum layer.tar)" >config.json
echo '[{"Config":"config.json","RepoTags":["app:1"],"Layers":["layer.tar"]}]' >manifest.json
tar -cf app.tar manifest.json config.json layer.tar
mv app.tar images
rm -r layer layer.tar config.json manifest.json`

// recordedCluster is the dev cluster in a release's cluster.tar.gz. TestRecordCluster creates that archive, and
// checkClusterOpens starts it.
type recordedCluster struct {
	*testing.T
	dev     *harness.Cluster
	release harness.Release
	// shell works in the cluster's directory.
	shell harness.Shell
}

// newRecordedCluster creates the cluster's empty directory. The stored data names that directory, so it has the same path on
// every machine. Each test process has a private /run.
func newRecordedCluster(t *testing.T, r harness.Release) recordedCluster {
	dev := &harness.Cluster{Name: "level" + strconv.Itoa(r.Level), Dir: "/run/released/" + r.Version}
	harness.Must(t, os.MkdirAll(dev.Dir, 0o755))
	harness.Must(t, syscall.Mount(t.TempDir(), dev.Dir, "", syscall.MS_BIND, ""))
	t.Cleanup(func() {
		harness.Must(t, dev.Down(context.Background()))
		harness.Must(t, syscall.Unmount(dev.Dir, syscall.MNT_DETACH))
	})
	dev.Admin(t) // This logs the pods and events after a failure.
	shell := dev.Shell(t, "ROOT="+harness.Root(), "ARCH="+runtime.GOARCH)
	shell.Dir = dev.Dir
	return recordedCluster{t, dev, r, shell}
}

func (c recordedCluster) archive() string {
	return filepath.Join(harness.Root(), "integration/e2e/released/testdata", strconv.Itoa(c.release.Level), "cluster.tar.gz")
}

// projects returns the namespaces of the Compose projects. The project wiki comes from the Git source.
func (c recordedCluster) projects() []string {
	if c.release.Level < trashAndGitLevel {
		return []string{"shop"}
	}
	return []string{"shop", "wiki"}
}

// serveGit serves the cluster's repository until the test ends, and returns its URL. Package gitserver would choose another
// port each time.
func (c recordedCluster) serveGit() string {
	daemon := c.run("git --exec-path") + "/git-daemon" // As a child of git, it would outlive the test.
	start(c.T, daemon, "--export-all", "--listen="+c.gateway(), "--base-path="+c.dev.Dir)
	return "git://" + c.gateway() + "/wiki.git"
}

// gateway is this machine's address. Each level has a dedicated subnet, so that the clusters can run in parallel.
func (c recordedCluster) gateway() string { return fmt.Sprintf("10.89.%d.1", c.release.Level) }

func (c recordedCluster) run(command string) string {
	c.Helper()
	return c.shell.Must(c, command)
}

func (c recordedCluster) await(command, want string) {
	c.Helper()
	c.shell.Wait(c, command, want)
}

// inDeployment returns the command that runs a script in a Deployment's pod.
func inDeployment(namespace, name, script string) string {
	return fmt.Sprintf("kubectl exec -n %s deployment/%s -- sh -c '%s'", namespace, name, script)
}
