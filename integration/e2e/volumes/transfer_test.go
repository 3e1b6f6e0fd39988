//go:build long

package volumes_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

const transferWorkload = `
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: c, image: busybox, command: [sleep, "10000"], volumeMounts: [{name: data, mountPath: /data}]}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: first}}]
`

const pendingClaim = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: first}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
`

// transferShell returns a function that runs a script in an empty directory, with muster and kubectl for a cluster.
func transferShell(t testing.TB, c *harness.Cluster) func(script string) (string, error) {
	dir := t.TempDir()
	path := filepath.Dir(harness.Muster()) + ":" + os.Getenv("PATH")
	return func(script string) (string, error) {
		out, err := harness.Run(t.Context(), "", "env", "-C", dir, "PATH="+path, "KUBECONFIG="+c.Kubeconfig(),
			"bash", "-eo", "pipefail", "-c", "exec 2>&1\n"+script)
		if err != nil {
			out += err.Error()
		}
		return out, err
	}
}

func TestImportAndExport(t *testing.T) {
	c, kubectl := harness.NewExampleCluster(t, 1, 2)
	shell := transferShell(t, c)
	run := func(fails bool, want, script string) {
		t.Helper()
		if out, err := shell(script); (err != nil) != fails || !strings.Contains(out, want) {
			t.Fatalf("%s: want %q, got\n%s", script, want, out)
		}
	}
	run(false, "", `mkdir -p in/sub; echo precious >in/sub/file; chown 999:998 in/sub/file; chmod 4750 in/sub/file
		ln in/sub/file in/link; ln -s /etc/passwd in/symlink; truncate -s 1G in/sparse
		kubectl create namespace other; kubectl label namespace other pod-security.kubernetes.io/enforce=restricted
		for role in edit view; do
			kubectl create rolebinding $role --clusterrole $role --user $role; muster token user $role -o $role
		done`)
	kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: pendingClaim})
	run(true, "forbidden", "muster volume import first in --kubeconfig view")
	run(true, "forbidden", "muster volume import first in --kubeconfig edit -n other --size 10Mi")
	run(false, "imported 5 files", "muster volume import first in --kubeconfig edit")
	run(true, "--overwrite", "muster volume import first in")
	run(true, "forbidden", "muster volume export first - --kubeconfig view")

	kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: transferWorkload})
	kubectl.Do(t, harness.Step{Args: "exec reader -- cat /data/link", Want: "precious", Poll: true})
	run(true, "pod reader uses the PVC", "muster volume import first in --overwrite")
	run(false, "imported 5 files", "muster volume export first - | muster volume import second - --size 10Mi")
	run(false, "", "muster volume export second out; tar -cSf- --format posix -C in . | tar -df- -C out")
	run(false, "omitted setuid", "muster volume export first - | muster volume import third - --size 10Mi -n other")

	run(true, "truncated", "muster volume export second a.tar; head -c 2048 a.tar | muster volume import failed - --size 10Mi")
	run(true, "free storage", "muster volume import failed in --size 1Pi")
	kubectl.Do(t, harness.Step{Args: "wait --for=delete pvc/failed --timeout=2m"})
}

// BenchmarkImport compares an import through a server with restic and tar on the same disk. Each command ends with the
// data on the disk. Run it with -benchtime 1x; it needs restic on the host.
func BenchmarkImport(b *testing.B) {
	const restic = "RESTIC_PASSWORD=benchmark restic --quiet --no-cache --repo repository "
	c, _ := harness.NewExampleCluster(b, 1, 1)
	for _, shape := range [][2]string{
		{"large-file", "head -c 1G /dev/urandom >in/file"},
		{"small-files", "for d in $(seq 100); do mkdir in/$d; head -c 4000K /dev/urandom | split -a 3 -b 4K - in/$d/; done"},
	} {
		b.Run(shape[0], func(b *testing.B) {
			shell := transferShell(b, c)
			run := func(b *testing.B, script string) {
				if out, err := shell(script); err != nil {
					b.Fatal(out)
				}
			}
			run(b, "mkdir in; "+shape[1]+"; "+restic+"init; sync")
			for _, command := range [][2]string{
				{"muster-import", "muster volume import " + shape[0] + "-$RANDOM in --size 2Gi"},
				{"tar", "tar -cf- -C in . | tar -xf- -C $(mktemp -dp .); sync -f ."},
				{"restic-backup", restic + "backup in"},
				{"restic-restore", restic + "restore latest --target $(mktemp -dp .); sync -f ."},
			} {
				b.Run(command[0], func(b *testing.B) {
					for b.Loop() {
						run(b, command[1])
					}
				})
			}
		})
	}
}
