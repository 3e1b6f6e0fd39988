//go:build long

package ssh_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// packNewer writes the release newer, and serves it over HTTP. Its binary differs only in its major version.
var packNewer = `mkdir newer
version=$(muster version | awk '{print $2}')
LC_ALL=C sed "s/${version//./\\.}/v9${version:2}/g" /usr/bin/muster | install /dev/stdin newer/muster
` + harness.Root() + `/integration/e2e/ssh/testdata/pack newer full $PWD/newer/muster
systemd-run busybox httpd -f -p 127.0.0.1:8000 -h $PWD/newer`

const setServerAside = "systemctl stop muster; mv /var/lib/muster/server{,.old}"

// TestLifeCycle adds machines after an upgrade, a rollback and a restore.
func TestLifeCycle(t *testing.T) {
	const newer = " --from http://127.0.0.1:8000"
	l := newLAN(t)
	first := l.boot(t, "first")
	node := l.boot(t, "node")
	second := l.boot(t, "second")
	late := l.boot(t, "late")
	l.laptop.Must(t, packNewer)
	l.succeeds(t, "init first pi@node,role=node")
	l.checkTraffic(t, "first", "node")

	l.laptop.Wait(t, "muster upgrade status >status; ! grep 'no upgrader' status")
	if err := l.run(t, "muster upgrade http://127.0.0.1:8000"); err != nil {
		t.Fatal(err)
	}
	l.fails(t, "add second", "the cluster runs Muster \"v9.")
	const invocation = "systemctl show -p InvocationID muster"
	before := first.Must(t, invocation)
	l.succeeds(t, "add first late --via pi@first"+newer, "SSH tunnel")
	first.Must(t, invocation, before)
	l.checkReady(t, "first", "node", "late")
	late.Must(t, "muster uninstall --yes")

	// The first server keeps the newer package.
	if err := l.run(t, "kubectl delete node late && muster upgrade rollback"); err != nil {
		t.Fatal(err)
	}
	first.Must(t, "muster backup save monday.snap; "+setServerAside)
	first.Must(t, "! muster start", "has no server data")
	l.fails(t, "init first", "its server has no data")
	first.Must(t, "muster backup restore-cluster monday.snap; systemctl start muster")
	first.Must(t, "muster kubeconfig --server-dir /var/lib/muster/server --output ~/.kube/config")
	l.fails(t, "add second", "the kubeconfig's CA", "muster machine init SERVER")
	l.succeeds(t, "init first", `"muster-2"`)
	l.fails(t, "add node", "After a restore, keep its data")
	node.Must(t, first.JoinScript(t)+"systemctl restart muster-agent")
	l.succeeds(t, "add node second,role=both")
	l.laptop.Wait(t, "kubectl exec node -- cat /tmp/index.html", "from-node")

	second.Must(t, setServerAside)
	l.laptop.Wait(t, "muster member remove second")
	l.succeeds(t, "add second", "second: joining")
	l.checkReady(t, "first", "node", "second")
}
