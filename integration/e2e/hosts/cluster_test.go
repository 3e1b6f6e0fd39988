//go:build e2e

package hosts_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

const (
	hostAddress   = "10.0.0.1"
	clientAddress = "10.0.0.100"
	clientURL     = "http://" + clientAddress
	// install is ready for more options. Its timeout suffices for an emulated CPU.
	install = "curl -fsSL " + clientURL + "/install.sh | sh -s -- --from " + clientURL + " --timeout 900 "
	// orActive accepts a failure of the final checks of install.sh. They fail behind a firewall, and
	// can time out on an emulated CPU.
	orActive = " || systemctl --quiet is-active muster muster-agent"
)

// cluster has two nodes: the host under test, and a plain machine. One of them is also the server.
type cluster struct {
	site       *machines.Site
	host, peer *machines.Shell
	// client is outside the cluster. It serves the release, and runs kubectl at native speed.
	client *machines.Machine
	// onBoot, if set, prepares each new machine.
	onBoot func(testing.TB, *machines.Machine)

	// description and results are for the matrix.
	description string
	results     []result
}

// result is a cell of the matrix.
type result struct {
	name   string
	passed bool
	took   time.Duration
}

func newCluster(t *testing.T, release string) *cluster {
	t.Helper()
	c := &cluster{site: machines.New(t)}
	c.client = c.site.BootBare(t, "client", clientAddress)
	c.client.Must(t, fmt.Sprintf(`test -e %[1]s/SHA256SUMS || { echo 'there are no packages: run make test-hosts'; false; }
mkdir www; ln -s %[1]s/* %[2]s www; systemd-run busybox httpd -f -h /root/www`, release, harness.Root()+"/build"))
	c.client.Wait(t, "curl -fsS "+clientURL+"/SHA256SUMS")
	return c
}

// check takes a host from its first boot to muster uninstall.
func (c *cluster) check(t *testing.T, h host) {
	// These steps are no subtests, because their machines must outlast them.
	c.record(t, "boot", func() { c.boot(t, h) })
	c.record(t, "install", func() { c.install(t, h) })
	c.record(t, "quick start", func() { c.quickStart(t, h) })
	c.checkTraffic(t)
	c.cell(t, "features", func(t *testing.T) {
		for _, f := range h.features {
			c.host.Must(t, f.works)
			c.await(t, f.survives)
		}
	})
	c.cell(t, "doctor", func(t *testing.T) { c.host.Wait(t, "muster doctor") })
	c.cell(t, "uninstall", func(t *testing.T) {
		c.host.Must(t, h.reloading("muster uninstall --yes")+"\ntest ! -e /sys/class/net/muster0")
		for _, f := range h.features {
			c.await(t, f.survives)
		}
	})
}

func (c *cluster) record(t *testing.T, name string, step func()) {
	begin, passed := time.Now(), false
	defer func() {
		c.results = append(c.results, result{name, passed, time.Since(begin)})
		t.Logf("%s took %v", name, time.Since(begin).Round(time.Second/10))
	}()
	step()
	passed = true
}

// cell runs a step whose failure does not end the row.
func (c *cluster) cell(t *testing.T, name string, step func(*testing.T)) {
	t.Run(name, func(t *testing.T) { c.record(t, name, func() { step(t) }) })
}

func (c *cluster) bootMachine(t *testing.T, name, address string) *machines.Shell {
	m := c.site.BootFresh(t, name, address)
	if c.onBoot != nil {
		c.onBoot(t, m)
	}
	return &m.Shell
}

func (c *cluster) boot(t *testing.T, h host) {
	c.peer = c.bootMachine(t, "peer", "10.0.0.2")
	if h.guest == "" {
		c.host = c.bootMachine(t, "host", hostAddress)
		c.host.Must(t, h.join("\n", func(f feature) string { return f.unpack }))
	} else {
		c.host = c.site.BootGuest(t, "host", hostAddress, h.guest, h.join(" ", func(f feature) string { return f.kernel }))
	}
	c.host.Must(t, h.join("\n", func(f feature) string { return f.before }))
}

func (c *cluster) install(t *testing.T, h host) {
	script := install + h.join(" ", func(f feature) string { return f.options })
	joining := h.join(" ", func(f feature) string { return f.joinOptions })
	server := c.host
	if h.role == node {
		server = c.peer
		c.peer.Must(t, script)
		c.installHost(t, h, script+" "+joining+joinAsNode(t, server))
	} else {
		c.installHost(t, h, script)
		c.peer.Must(t, script+" "+joining+joinAsNode(t, server))
	}
	kubeconfig := server.Must(t, "muster kubeconfig --server https://"+server.Address+":6443 --output remote &>/dev/null; cat remote")
	save := "mkdir -p .kube; [ -e .kube/config ] || cat >.kube/config <<'END'\n" + kubeconfig + "\nEND"
	c.client.Must(t, save)
	c.host.Must(t, save)
	c.description = strings.TrimSpace(c.host.Wait(t, describe, h.facts...)) + ", " + h.join(", ", func(f feature) string { return f.name })
}

func (c *cluster) installHost(t *testing.T, h host, script string) {
	firewall := slices.ContainsFunc(h.features, func(f feature) bool { return f.firewall })
	if firewall || h.guest != "" {
		script += orActive
	}
	t.Log(c.host.Must(t, script))
	if firewall {
		t.Log(c.host.Must(t, h.reloading("muster firewall --yes")))
	}
}

// reloading returns a script for a command that reloads the firewall. On an emulated CPU, firewalld's reload can
// outlast the 25 seconds for which firewall-cmd waits. The error then says to run the command again.
func (h host) reloading(command string) string {
	if h.guest == "" {
		return command
	}
	return fmt.Sprintf("%[1]s 2>error || { cat error; grep -q 'Did not receive a reply' error; sleep 60; %[1]s; }", command)
}

// joinAsNode returns options for install.sh.
func joinAsNode(t *testing.T, server *machines.Shell) string {
	return " --role node --join " + strings.TrimSpace(server.Must(t, "muster token create --role node 2>/dev/null"))
}

// quickStart follows docs/tutorials/quick-start.md, with all pods on the host. The host packs the
// image, as make images does.
func (c *cluster) quickStart(t *testing.T, h host) {
	whoami := "/build/images/whoami"
	if h.guest == "arm64" {
		whoami = "/build/hosts/whoami-arm64"
	}
	c.host.Wait(t, "kubectl get node host", " Ready ")
	c.host.Must(t, "curl -fsS -o whoami "+clientURL+whoami+`; chmod +x whoami
muster image pack --image jwilder/whoami:latest --file whoami:/whoami --entrypoint /whoami -o whoami.tar
muster image load whoami.tar`)
	c.client.Must(t, `kubectl cordon peer
kubectl create deployment hello --image jwilder/whoami --replicas 2
kubectl expose deployment hello --port 80 --target-port 8000`)
	c.await(t, "kubectl rollout status deployment hello --timeout 1m")
	service := c.client.Must(t, "kubectl get service hello -o jsonpath='{.spec.clusterIP}'")
	c.host.Wait(t, "curl -sS -m 10 http://"+service+"/", "I'm hello-")
	c.await(t, "kubectl logs deployment/hello", "listening")
	c.client.Must(t, "kubectl scale deployment hello --replicas 5")
	c.await(t, "kubectl rollout status deployment hello --timeout 1m")
	c.client.Must(t, "kubectl delete service,deployment hello")
}

// await repeats a script on the client for as long as the host may need.
func (c *cluster) await(t *testing.T, script string, want ...string) {
	t.Helper()
	c.client.WithLimitOf(c.host).Wait(t, script, want...)
}
