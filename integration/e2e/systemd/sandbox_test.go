//go:build e2e

package systemd_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var testdata = harness.Root() + "/integration/e2e/systemd/testdata"

const serverConfig = `cd /etc/muster
echo '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, verbs: [create]}]}' >audit.yaml
cat >muster.yaml <<END
pod-cidr: [10.244.0.0/16, "fd00:10:244::/56"]
service-cidr: [10.96.0.0/12, "fd00:10:96::/112"]
load-balancer-pool: [10.0.0.240, "fd77::240"]
audit-policy-file: /etc/muster/audit.yaml
audit-log-path: /var/log/muster-audit.log
backup-to: /var/backups/muster
END
`

// loadDeviceImage loads an image whose VOLUME contains a device node, which the agent must copy.
const loadDeviceImage = `mkdir -p layer/{bin,data}
cp /usr/bin/busybox layer/bin; ln -s busybox layer/bin/sh; mknod layer/data/null c 1 3
tar -C layer -cf layer.tar bin data
printf '{"os":"linux","architecture":"%s","config":{"Volumes":{"/data":{}}},"rootfs":{"type":"layers","diff_ids":["sha256:%.64s"]}}' \
	$(dpkg --print-architecture) "$(sha256sum layer.tar)" >config.json
echo '[{"Config":"config.json","RepoTags":["device:1"],"Layers":["layer.tar"]}]' >manifest.json
tar -cf device.tar manifest.json config.json layer.tar
muster image load device.tar
`

// forward reaches a pod through kubectl port-forward.
const forward = `kubectl port-forward pod/privileged :8080 >forward.log &
trap "kill $!" EXIT
until port=$(grep -oPm 1 '127.0.0.1:\K\d+' forward.log); do kill -0 $!; sleep 0.1; done
curl -sS http://127.0.0.1:$port/`

// denied matches the errors that a unit's sandbox causes.
var denied = regexp.MustCompile(`(?i).*(operation not permitted|permission denied|address family not supported|SIGSYS).*`)

// TestUnitsAllowEveryFeature uses each feature that needs privileges, under the sandboxes of
// muster-server.service and muster-agent.service.
func TestUnitsAllowEveryFeature(t *testing.T) {
	t.Parallel()
	site := machines.New(t)
	server, node := site.Boot(t, "server", "10.0.0.1"), site.Boot(t, "node", "10.0.0.2")
	server.Must(t, "ip addr add fd77::1/64 dev eth0 nodad\n"+serverConfig+"systemctl start muster-server")
	node.Must(t, "ip addr add fd77::2/64 dev eth0 nodad; mknod /dev/example c 1 5\n"+server.JoinScript(t)+"systemctl start muster-agent")
	server.Must(t, loadDeviceImage+loadBusybox+"\n"+machines.Admin+"kubectl apply -f "+testdata+"/features.yaml")
	all := node.Must(t, "grep CapEff /proc/$(systemctl show --property=MainPID --value containerd)/status")

	for _, feature := range []struct{ name, script, want string }{
		{"privileged", "kubectl exec privileged -c main -- grep CapEff /proc/self/status", all},
		{"all capabilities", "kubectl logs privileged -c all", all},
		{"host devices", "kubectl exec privileged -c main -- sh -c 'mknod /tmp/$$ c 1 3 && head -c 3 /dev/example | wc -c'", "3"},
		{"user namespace", "kubectl exec own-users -- cat /proc/self/uid_map", " 65536\n"},
		{"ID-mapped volume", "kubectl exec own-users -- stat -c owner=%u /scratch", "owner=0\n"},
		{"volumes", "kubectl exec volumes -- sh -c 'touch /memory/a /claim/a && cat /secret/key /sub-path && ls /image/bin/sh'", "secretconfig/image/bin/sh"},
		{"fsGroup", "kubectl exec volumes -- stat -c %g /claim/a", "2000"},
		{"device in an image's VOLUME", "kubectl logs device", "character special file"},
		{"sysctl", "kubectl exec volumes -- cat /proc/sys/net/ipv4/tcp_keepalive_time", "123"},
		{"shared process namespace", "kubectl exec volumes -- cat /proc/1/cmdline", "muster"},
		{"DNS", "kubectl exec volumes -- nslookup web.default.svc.cluster.local.", "Name:"},
		{"port-forward", forward, "hello"},
		{"host port", "curl -sS -m 5 http://10.0.0.2:81/", "hello"},
		{"pool address by ARP", "curl -sS -m 5 http://10.0.0.240/", "hello"},
		{"pool address by NDP", "curl -sS -m 5 'http://[fd77::240]/'", "hello"},
		{"metrics", "kubectl top pod volumes", "volumes"},
		{"audit log", "grep -m 1 own-users /var/log/muster-audit.log", `"verb":"create"`},
		{"backup", "muster backup now && ls /var/backups/muster", ".age"},
	} {
		t.Run(feature.name, func(t *testing.T) { server.Wait(t, machines.Admin+feature.script, feature.want) })
	}
	t.Run("network policy", func(t *testing.T) { node.Wait(t, "nft list tables", "muster-policies") })
	t.Run("limits survive a daemon-reload", func(t *testing.T) {
		node.Must(t, "systemctl daemon-reload; systemctl restart muster-agent")
		server.Wait(t, machines.Admin+"kubectl exec volumes -- sh -c 'cd /sys/fs/cgroup; cat memory.max || cat memory/memory.limit_in_bytes'", fmt.Sprint(256<<20))
	})
	t.Run("CNI plugin", func(t *testing.T) {
		server.Must(t, machines.Admin+"kubectl delete pods --all --grace-period=1")
		node.Must(t, "install -D "+testdata+`/plugin /opt/cni/bin/plugin; mkdir -p /etc/cni/net.d
echo '{"cniVersion":"1.0.0","name":"pods","plugins":[{"type":"plugin"}]}' >/etc/cni/net.d/pods.conflist
echo 'cni-conf-dir: /etc/cni/net.d' >>/etc/muster/muster.yaml; systemctl restart muster-agent`)
		server.Must(t, machines.Admin+"kubectl run plugged --image busybox -- sleep 1d")
		server.Wait(t, machines.Admin+"kubectl describe pod plugged; kubectl exec plugged -- ip addr", "10.244.0.99")
	})
	for _, m := range []*machines.Machine{server, node} {
		if lines := denied.FindAllString(m.Must(t, "journalctl --output=cat --unit='muster*'"), 5); lines != nil {
			t.Errorf("%s logged:\n%s", m.Name, strings.Join(lines, "\n"))
		}
	}
}

// TestDoctorUpdatesAnOutdatedUnit starts from what an upgrade of only the binary leaves.
func TestDoctorUpdatesAnOutdatedUnit(t *testing.T) {
	t.Parallel()
	m := machines.New(t).BootBare(t, "first", "10.0.0.1")
	m.Install(t, harness.Muster(), machines.Release(t, harness.ReleaseCommit("v0.2.0")))
	m.Must(t, "echo 'overlay: vxlan' >>/etc/muster/muster.yaml") // That sandbox denies wireguard-go its device, so an upgraded node keeps VXLAN.
	m.Must(t, "systemctl start muster; "+loadBusybox+"\n"+machines.Admin+"kubectl apply -l pod -f "+testdata+"/features.yaml")
	all := m.Must(t, "grep CapEff /proc/$(systemctl show --property=MainPID --value containerd)/status")
	m.Wait(t, machines.Admin+"kubectl logs privileged -c all", all)

	m.Must(t, "muster doctor >report || true; cat report", "muster.service runs with the outdated sandbox")
	m.Must(t, "grep -o 'sed -i .*' report | sh -e; muster doctor || true", "muster.service does not restrict")
	m.Wait(t, machines.Admin+"kubectl exec own-users -- true")
	// The agent's unit, whose features are tested, has the same sandbox.
	for _, unit := range []string{"muster", "muster-agent"} {
		m.Must(t, fmt.Sprintf(`settings() { sed -n '/^\[Service/,$p' $1 | grep -v '^#\|^ExecStart=\|^$'; }
diff <(settings /usr/lib/systemd/system/muster.service) <(settings %s/deploy/package/%s.service)`, harness.Root(), unit))
	}
}

// TestDoctorFindsHarmfulDropIns hardens a copy of the unit that has another name.
func TestDoctorFindsHarmfulDropIns(t *testing.T) {
	t.Parallel()
	m := machines.New(t).Boot(t, "first", "10.0.0.1")
	m.Must(t, "cd /etc/systemd/system; cp /usr/lib/systemd/system/muster.service copy.service; mkdir copy.service.d")
	for _, c := range []struct{ setting, want string }{
		{"", "copy.service does not restrict"},
		{"RestrictNamespaces=~user", "RestrictNamespaces denies user"},
		{"PrivateTmp=yes", "separate mount namespace"},
	} {
		m.Must(t, fmt.Sprintf(`printf '[Service]\n%s\n' >/etc/systemd/system/copy.service.d/hardening.conf
systemctl daemon-reload; systemctl restart copy; muster doctor || true`, c.setting), c.want)
	}
}
