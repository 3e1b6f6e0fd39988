//go:build long

package distros_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// joinGuest boots an image of scripts/vm/host, runs a script on it, and joins it to a new server as the node host.
func joinGuest(t *testing.T, image, prepare string, kernelArgs ...string) (server, guest *machines.Shell) {
	t.Helper()
	binary := "bin/muster"
	if strings.HasPrefix(image, "arm64") {
		binary = "build/hosts/muster-arm64"
	}
	site := machines.New(t)
	guest = site.BootGuest(t, "host", "10.0.0.2", image, kernelArgs...)
	guest.Must(t, prepare)
	server = site.Boot(t, "server", "10.0.0.1").WithLimitOf(guest)
	server.Must(t, "systemd-run busybox httpd -f -p 8000 -h "+harness.Root()+"; systemctl start muster")
	kubeconfig := server.Must(t, "mkdir .kube; muster kubeconfig --server https://10.0.0.1:6443 --output - 2>/dev/null | tee .kube/config")
	// Installing the package would take minutes on an emulated CPU.
	guest.Wait(t, "sleep 1; curl -fsS --fail-early -o /usr/bin/muster 10.0.0.1:8000/"+binary+
		" -o /etc/systemd/system/muster-agent.service 10.0.0.1:8000/deploy/package/muster-agent.service")
	guest.Must(t, "chmod +x /usr/bin/muster; mkdir /etc/muster .kube; cat >.kube/config <<'END'\n"+kubeconfig+"\nEND")
	guest.Must(t, server.JoinScript(t)+"systemctl --no-block start muster-agent")
	return server, guest
}

// confineRunc attaches a profile to runc, as Ubuntu does. Its signals then no longer come from the peer unconfined.
const confineRunc = `echo 'abi <abi/4.0>, profile runc /usr/{bin,sbin}/runc flags=(unconfined) { userns, }' | apparmor_parser --replace
mkfifo log
runc --log log list &
until grep ^runc /proc/$!/attr/current; do sleep 1; done
kill -9 $!
`

// removeModules leaves what the cloud images of RHEL 10 have.
const removeModules = `cd /usr/lib/modules/$(uname -r)
tar -cf /root/extra.tar modules.dep
extra='/(xt_\w+|ip6?t_\w+|ip_set\w*|nft_compat|br_netfilter)\.ko'
grep -oE "^[^:]*$extra[^:]*" modules.dep | tar -rf /root/extra.tar --remove-files -T -
sed -Ei "\,^[^:]*$extra,d" modules.dep
`

// The two differences share a guest, because each boot takes minutes.
func TestAppArmorAndMissingModules(t *testing.T) {
	server, guest := joinGuest(t, "amd64-apparmor", confineRunc+removeModules+identifyAs("rocky"))
	server.Must(t, loadImage)
	startWeb(t, server, "server")
	server.Wait(t, "sleep 2; kubectl wait --for condition=Ready node/host")
	startWeb(t, server, "host")

	t.Run("modules", func(t *testing.T) {
		awaitTraffic(t, server, "host", "server")
		guest.Must(t, "nft 'table ip filter { chain DOCKER-USER {}; chain DOCKER {}; chain FORWARD { type filter hook forward priority 0; policy drop; }; }'")
		guest.Must(t, fails("muster doctor"), "lacks xt_conntrack, xt_mark.", "dnf install kernel-modules-extra-6.")
		guest.Must(t, "tar -C /usr/lib/modules/$(uname -r) -xf extra.tar")
		guest.Wait(t, "sleep 2; nft list chain ip filter MUSTER-FORWARD")
		awaitTraffic(t, server, "host", "server")
	})
	t.Run("SIGTERM", func(t *testing.T) {
		server.Must(t, "kubectl exec host -- busybox cat /proc/1/attr/current", "cri-containerd.apparmor.d (enforce)")
		// Unlike a deletion, the deadline keeps the pod's log.
		server.Must(t, `kubectl patch pod host -p '{"spec": {"activeDeadlineSeconds": 1}}'`)
		server.Wait(t, "sleep 1; kubectl logs host", "got SIGTERM")
	})
}

func TestWithoutMemoryCgroup(t *testing.T) {
	server, guest := joinGuest(t, "amd64-apparmor", "", "cgroup_disable=memory")
	server.Wait(t, "sleep 2; "+hostProblem+"; kubectl get node host", "MemoryCgroupMissing", "NotReady")
	guest.Must(t, fails("muster doctor"), "cgroup_enable=memory", "cmdline.txt")
}

func Test16KiBPages(t *testing.T) {
	server, guest := joinGuest(t, "arm64-16k", "test $(getconf PAGESIZE) = 16384")
	server.Wait(t, "sleep 2; kubectl wait --for condition=Ready node/host")
	guest.Must(t, loadImage)
	startWeb(t, server, "host")
	server.Wait(t, "curl -fsS -m 20 $(kubectl get service host -o jsonpath={.spec.clusterIP})/large | wc -c", large)
	server.Must(t, "kubectl exec host -- busybox cat /sys/fs/cgroup/memory.max", "67108864")

	// An emulated CPU is too slow for a server and a node together. The second start reads what the first has stored.
	guest.Must(t, "systemctl stop muster-agent")
	const start = "systemd-run --unit server --service-type notify muster server --data-dir /root/server --advertise-address 10.0.0.2"
	const apply = `echo '{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "stored"}}' | muster apply --kubeconfig server/kubeconfig -f -`
	guest.Must(t, start)
	guest.Wait(t, apply)
	guest.Must(t, "systemctl restart server")
	guest.Wait(t, apply, "unchanged")
}
