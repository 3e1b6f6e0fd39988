//go:build e2e

// Package uninstall_test has machines forget Muster, in the ways in which users do it, and
// looks at what is left.
package uninstall_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// run runs a script on a machine and ends the test when it fails.
func run(t *testing.T, m *machines.Machine, script string) string {
	t.Helper()
	out, err := m.Run(t.Context(), "", "set -eo pipefail\n"+script)
	if err != nil {
		t.Fatalf("%s: %s: %v\n%s", m.Name, script, err, out)
	}
	return out
}

// fails expects an error that says all of want.
func fails(t *testing.T, m *machines.Machine, script string, want ...string) {
	t.Helper()
	out, err := m.Run(t.Context(), "", script)
	if err == nil {
		t.Errorf("%s succeeded:\n%s", script, out)
	}
	says(t, out, want...)
}

func says(t *testing.T, out string, want ...string) {
	t.Helper()
	for _, words := range want {
		if !strings.Contains(out, words) {
			t.Errorf("it does not say %q:\n%s", words, out)
		}
	}
}

// footprint is what a node changes on a machine. The lines of one that was never there and
// of one that was uninstalled are the same.
const footprint = `
ip -o link | sed 's/^[0-9]*: //; s/qlen.*//' ; ip -4 route show table all; ip -4 -o addr | sed 's/^[0-9]*: //'
nft list ruleset
# Elsewhere, and in /run/netns, other tests come and go.
awk '$5 ~ "^/(var|run|etc|sys)/" && $5 !~ "^/run/netns" {print "mount", $5}' /proc/self/mountinfo
find /sys/fs/cgroup -type d \( -path '*muster*' -o -path '*pod*' \)
ctr namespaces ls -q | sed 's/^/containerd: /'
for n in net.ipv4.conf.all.rp_filter net.ipv4.conf.all.send_redirects; do echo $n $(cat /proc/sys/${n//.//}); done
find /var/log /var/lib /run -xdev -not -path '/var/log/services*' -not -path '/run/services*' -not -path '*/containerd*'
pgrep -a -f 'muster|shim' | grep -v pgrep | cut -d' ' -f2- || true
`

func print(t *testing.T, m *machines.Machine) map[string]bool {
	t.Helper()
	lines := map[string]bool{}
	for line := range strings.Lines(run(t, m, footprint)) {
		lines[strings.TrimSpace(line)] = true
	}
	return lines
}

// same wants what is there now to be what was there before.
func same(t *testing.T, before, now map[string]bool) {
	t.Helper()
	for line := range now {
		if !before[line] {
			t.Errorf("left: %s", line)
		}
	}
	for line := range before {
		if !now[line] {
			t.Errorf("gone, though it is not Muster's: %s", line)
		}
	}
}

// others makes what users have beside Muster, some of it with names like Muster's.
const others = `
echo 0 >/proc/sys/net/ipv4/conf/all/rp_filter; echo 1 >/proc/sys/net/ipv4/conf/all/send_redirects
mkdir -p /var/lib/data /var/log/pods/default_other_1 /var/lib/other
echo mine | tee /var/lib/data/file /var/log/pods/default_other_1/0.log /var/lib/other/file >/dev/null
ip link add muster9 type bridge; ip link add mine type bridge; ip link set mine up
ip link add mp0123456789ab type veth peer name mine2; ip link set mp0123456789ab master muster9
nft add table inet mine; nft add table ip muster-mine
mount -t tmpfs mine /var/lib/data && echo mine >/var/lib/data/file`

// pods have what leaves traces: volumes in memory and on disk, a directory of the host, a
// shared process namespace, Services with and without a port of the node.
const pods = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      shareProcessNamespace: true
      volumes:
      - {name: memory, emptyDir: {medium: Memory}}
      - {name: disk, emptyDir: {}}
      - {name: host, hostPath: {path: /var/lib/data}}
      containers:
      - name: web
        image: jwilder/whoami
        volumeMounts: [{name: memory, mountPath: /m}, {name: disk, mountPath: /d}, {name: host, mountPath: /h}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8000, nodePort: 30080}]}
`

func startPods(t *testing.T, m *machines.Machine) {
	t.Helper()
	manifest := filepath.Join(m.Dir, "home", "pods.yaml")
	if err := os.WriteFile(manifest, []byte(pods), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, m, fmt.Sprintf(`export KUBECONFIG=/var/lib/muster/server/kubeconfig
muster image load %s/build/images/whoami.tar
kubectl apply -f %s
kubectl rollout status deployment/web --timeout=60s
curl --fail --silent --max-time 5 http://127.0.0.1:30080/ || curl --fail --silent --max-time 5 http://%s:30080/`, harness.Root(), manifest, m.Address))
}

// TestUninstall takes back all that a node made, whatever became of its agent and of
// containerd, and nothing of the user's.
func TestUninstall(t *testing.T) {
	one := machines.New(t).Boot(t, "one", "10.0.0.1")
	run(t, one, others)
	before := print(t, one)

	t.Run("service", func(t *testing.T) {
		run(t, one, "systemctl enable --now muster")
		startPods(t, one)
		plan := run(t, one, "muster uninstall --dry-run")
		says(t, plan, "only server of its cluster", "default/web-", "muster.service", "/var/lib/muster")
		fails(t, one, "muster uninstall </dev/null", "--yes")
		run(t, one, "muster uninstall --yes")
		same(t, before, print(t, one))
		says(t, run(t, one, "muster uninstall --yes"), "Nothing of Muster")
	})
	t.Run("killed", func(t *testing.T) {
		run(t, one, "muster start >/var/log/services/by-hand 2>&1 & until muster health >/dev/null 2>&1; do sleep 0.2; done")
		startPods(t, one)
		fails(t, one, "muster uninstall --yes", "end it first")
		run(t, one, `pkill -KILL -f '^muster start'
systemctl stop containerd
echo backup >/var/lib/muster/server/monday.snap`)
		fails(t, one, "muster uninstall --yes", "containerd does not answer", "run this command again")
		run(t, one, "systemctl start containerd")
		says(t, run(t, one, "muster uninstall --yes"), "monday.snap")
		run(t, one, "rm /var/lib/muster/server/monday.snap; rmdir -p /var/lib/muster/server || true")
		same(t, before, print(t, one))
	})
}

// TestPackageRemoval runs what the package does when it is removed, installed again, and
// purged.
func TestPackageRemoval(t *testing.T) {
	one := machines.New(t).Boot(t, "one", "10.0.0.1")
	run(t, one, others)
	before := print(t, one)
	scripts := filepath.Join(harness.Root(), "deploy", "package")
	run(t, one, "systemctl enable --now muster")
	startPods(t, one)
	run(t, one, scripts+"/preremove remove")
	for line := range print(t, one) {
		if !before[line] && !strings.HasPrefix(line, "/var/lib/muster") {
			t.Errorf("left when the package was removed: %s", line)
		}
	}
	run(t, one, "systemctl enable --now muster; export KUBECONFIG=/var/lib/muster/server/kubeconfig; "+
		"until curl --fail --silent --max-time 1 http://10.0.0.1:30080/; do sleep 0.2; done; "+scripts+"/preremove remove; "+scripts+"/postremove purge")
	same(t, before, print(t, one))
}
