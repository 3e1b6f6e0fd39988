//go:build long

package upgrade_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/testing/gitserver"
	"github.com/musterhq/muster/internal/testing/poll"
)

const (
	// containers prints the IDs of the applications' containers.
	containers = `for namespace in default site store; do ` + pods + ` -n $namespace; done; ` + projectContainers
	// redeploy deploys each project again without changes, with the client that owns it.
	redeploy = "set -e\n(cd site; muster compose up)\n(cd store; muster compose up)\nmuster git sync wiki --force\n" + submitForm + "\n"
	rollout  = "muster rollout status deployment/shop"
	// proxySharesBinary succeeds if the machine's only proxy executes the installed file, through a restricted mount.
	proxySharesBinary = `proxy=/proc/$(pgrep -f '^/muster ingress serve') && [ "$proxy/exe" -ef /usr/bin/muster ] &&
grep ' /muster ro,nosuid,' "$proxy/mountinfo" && ! grep /binds/ /proc/self/mountinfo`
)

// firing are the alerts of testdata/alerts.yaml.
var firing = []string{"firing Always", "firing MissingSecret"}

// TestUpgradeWithApplications upgrades the latest release, rolls back, and upgrades permanently. The cluster has Compose projects
// from the CLI, the dashboard and Git, a volume, firing alerts and a canary that awaits approval. No request may fail, no container
// restart, and no alert change.
func TestUpgradeWithApplications(t *testing.T) {
	site := machines.New(t)
	c := newPackagedCluster(t, site)
	client := site.BootBare(t, "client", "10.0.0.9")
	first := c.servers[0]
	version := strings.TrimPrefix(strings.Fields(c.run(first, "new version"))[1], "v")
	receiver := newReceiver(t, client)
	c.run(first, "muster alerts add test "+receiver.url)
	receiver.reset()
	// This rule counts the leadership transfer of each version change, and the elections that a busy test machine causes.
	c.run(first, "muster alerts silence MusterFrequentElections --for 1h")
	targets := c.deployApplications(client)
	repository, wiki := c.deployFromGit(client)
	form := c.deployFromDashboard(client)
	end := c.load(append(targets, wiki, form)...)
	c.run(first, "kubectl set env deployment/shop VERSION=second")
	c.await(first, rollout+" --watch=false | grep AwaitingApproval")
	c.await(first, "muster alerts list | grep MissingSecret | grep -i firing")
	receiver.await(t, firing...)
	before := c.run(first, containers)

	changeVersion := func(command, want string) {
		t.Helper()
		c.run(first, command, "is done")
		c.expect(want, c.all...)
		// The four proxies are replaced one after another, so each of them gets the limit of one wait.
		c.run(first, fmt.Sprint("kubectl rollout status -n muster-ingress daemonset --timeout ", 4*poll.Limit))
		c.run(first, rollout+" --watch=false", "AwaitingApproval")
		c.run(first, "muster member list && muster alerts list", "Always", "MissingSecret")
		c.run(first, redeploy+containers, before)
		receiver.await(t, firing...)
	}
	changeVersion("muster upgrade "+version+" --from "+harness.Muster(), version)
	for _, m := range c.all {
		c.await(m, proxySharesBinary)
	}
	c.run(first, "cd store && muster compose exec -T files sh -c 'echo upgraded >>/data/index.html'")
	changeVersion("muster upgrade rollback", harness.LatestRelease().Commit)
	changeVersion("new upgrade "+version, version) // The release's own command crashes at its end without --from.

	c.run(first, "muster upgrade confirm", fmt.Sprint("feature level ", level.Max))
	c.run(first, redeploy+containers, before)
	c.run(first, "kubectl delete -n broken configmap rules && kubectl create -n broken secret generic password")
	c.run(first, "muster rollout promote deployment/shop && "+rollout)
	c.await(first, "muster alerts list >alerts && ! grep MissingSecret alerts")
	receiver.await(t, append(firing, "resolved Always", "resolved MissingSecret")...)
	end()
	repository.Commit("second", gitserver.Files{"compose.yaml": whoami(gitPort + 10)})
	c.run(first, "muster git sync wiki")
	c.awaitWhoami(client, gitPort+10)
	c.run(client, "curl -fsS -H 'Host: shop.example.com' "+first.Address, "second")
	c.run(first, "cd store && muster compose down && muster compose up && muster compose exec -T files cat /data/index.html", "stored\nupgraded\n")
}

// newPackagedCluster installs the latest release as its package does, on three servers that also run pods and on one node.
func newPackagedCluster(t *testing.T, site *machines.Site) *cluster {
	binary := machines.ReleasedBinary(t, harness.LatestRelease().Commit)
	source := machines.Release(t, harness.LatestRelease().Commit)
	c := &cluster{t: t}
	for i, name := range []string{"first", "second", "third", "fourth"} {
		m := site.BootBare(t, name, fmt.Sprint("10.0.0.", i+1))
		m.Install(t, binary, source)
		c.all = append(c.all, m)
	}
	c.servers, c.nodes = c.all[:3], c.all[3:]
	first := c.servers[0]
	first.Must(t, "systemctl enable --now muster")
	for _, m := range c.servers[1:] {
		m.Must(t, first.JoinScript(t)+"systemctl enable --now muster")
	}
	c.nodes[0].Must(t, first.JoinScript(t)+"systemctl enable --now muster-agent")
	c.run(first, "muster kubeconfig --output $HOME/admin")
	c.await(first, `[ "$(muster upgrade status | grep -v 'no upgrader' | grep -c yes)" = 4 ]`)
	return c
}

// deployApplications returns the applications' addresses, once all of them respond.
func (c *cluster) deployApplications(client *machines.Machine) []target {
	first, node := c.servers[0], c.nodes[0]
	c.run(first, fmt.Sprintf(`set -e
cp -r %[1]s/integration/e2e/upgrade/testdata/* .
muster image load %[1]s/build/images/{whoami,busybox}.tar
kubectl create namespace broken
kubectl apply -f alerts.yaml
muster apply --wait -f %[1]s/deploy/examples/rollouts/shop.yaml
muster compose --project-directory site up
cd store
muster compose up
muster compose exec -T files sh -c 'echo stored >/data/index.html'`, harness.Root()))

	shop := regexp.MustCompile("^(first|second)\n$")
	targets := []target{
		{from: client, address: first.Address + ":80", host: "shop.example.com", body: shop},
		{from: client, address: node.Address + ":80", host: "shop.example.com", body: shop},
		{from: node, address: c.run(first, "kubectl get service shop -o jsonpath={.spec.clusterIP}"), body: shop},
		{from: client, address: first.Address + ":8000", body: regexp.MustCompile("^I'm ")},
		{from: client, address: node.Address + ":8001", body: regexp.MustCompile("^stored\n")},
	}
	for _, target := range targets {
		poll.NoError(c.t, func() error { return target.request(c.t.Context()) })
	}
	return targets
}
