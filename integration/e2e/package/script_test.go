//go:build long

package package_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

const (
	releaseHost = "10.0.0.100"
	releaseURL  = "http://" + releaseHost
	// install is the one-line installation, ready for options.
	install = "curl -fsSL " + releaseURL + "/install.sh | sh -s -- "
)

// serveRelease boots a web server that serves a release at releaseURL.
func serveRelease(t testing.TB, site *machines.Site, dir string) {
	t.Helper()
	web := site.BootBare(t, "web", releaseHost)
	web.Must(t, "systemd-run busybox httpd -f -h "+dir)
	web.Wait(t, "curl -fsS "+releaseURL+"/SHA256SUMS")
}

// mustFail runs a script that must fail with a message.
func mustFail(t *testing.T, m *machines.Machine, script, want string) {
	t.Helper()
	if out, err := m.Run(t.Context(), script); err == nil || !strings.Contains(out, want) {
		t.Errorf("%s# %s\n%s\nreturned %v, want a failure with %q", m.Name, script, out, err, want)
	}
}

func checkInstallScript(t *testing.T, release string) {
	site := machines.New(t)
	serveRelease(t, site, release)
	first, second := site.BootFresh(t, "first", "10.0.0.1"), site.BootFresh(t, "second", "10.0.0.2")

	first.Must(t, "mkdir damaged; cp "+release+"/{*.deb,SHA256SUMS} damaged; truncate -s -1 damaged/*.deb")
	for options, want := range map[string]string{
		"--from damaged":                  "does not match its checksum",
		"--from " + releaseURL + "/other": "cannot get " + releaseURL + "/other/SHA256SUMS",
		"--role node":                     "a node needs --join",
		"--join 'muster1.a;b'":            "the join token is damaged",
		"--set pod-cidr":                  "is not KEY=VALUE",
		"--set a=1 --set a=2":             "is given twice",
		"--from":                          "--from needs a value",
	} {
		mustFail(t, first, install+options, want)
	}
	first.Must(t, "test ! -e /usr/bin/muster")

	// A mistake is reported with the service's error, and the next run corrects it.
	mustFail(t, first, install+"--set max-pod=50", "unknown key")
	first.Must(t, `printf "node-labels:\r\n  zone: b\r\n\r\n  rack: b\r\n---\r\n" >>/etc/muster/muster.yaml`)
	mustFail(t, first, install+"--set max-pods=many", "max-pods")
	first.Must(t, install+"--set max-pods=50 --set 'node-labels={zone: a}'", "kubectl get nodes")
	first.Wait(t, "kubectl get nodes -l zone=a -o jsonpath='{.items[0].status.capacity.pods}'", "50")
	first.Must(t, install, "already running")

	// An installed kubectl stays as it is.
	second.Must(t, "echo 'echo mine' >/usr/bin/kubectl; chmod +x /usr/bin/kubectl")
	token := strings.TrimSpace(first.Must(t, "muster token create --role node 2>/dev/null"))
	mustFail(t, first, install+"--join "+token, "already belongs to a cluster")
	mustFail(t, second, install+"--join "+token, "does not allow the role")
	second.Must(t, install+"--role node --join "+token, "this machine is a node")
	second.Must(t, install+"--role node --join "+token, "already running")
	second.Must(t, "kubectl; muster-kubectl version --client", "mine", "Client Version")

	first.Must(t, "muster image load "+harness.Root()+"/build/images/*.tar; kubectl apply -f "+harness.Root()+"/deploy/examples")
	first.Wait(t, "kubectl wait --timeout 1s --for condition=Ready node/second")
	first.Wait(t, "curl -sS -m 1 http://$(kubectl get service whoami-clusterip -o jsonpath={.spec.clusterIP}):8080", "I'm")

	first.Must(t, "apt-get -qq -y remove muster; test ! -L /usr/bin/kubectl")
	second.Must(t, "apt-get -qq -y remove muster; kubectl", "mine")

	// A machine that is reinstalled keeps its role.
	first.Must(t, install, "starting muster.service", "export KUBECONFIG=/var/lib/muster/server/kubeconfig")
	second.Must(t, install, "starting muster-agent.service")
}
