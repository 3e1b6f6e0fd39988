//go:build long

package released_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestUpgradeDuringARollout upgrades a cluster of the previous release that has a volume, a backup and a canary that awaits
// approval. No request to the Ingress or the Service may fail.
func TestUpgradeDuringARollout(t *testing.T) {
	released := releasedBinary(t, harness.LatestRelease())
	c := newCluster(t, released, "--extra-server-flag=--backup-to="+t.TempDir())
	s := session{t, c, c.Shell(t, "OLD="+released, "ROOT="+harness.Root())}
	s.run(`$OLD apply --wait -f "$ROOT/deploy/examples/whoami-deployment.yaml" -f "$ROOT/deploy/examples/rollouts/shop.yaml"`)
	s.run(`kubectl create namespace db && kubectl apply -n db -f "$ROOT/integration/e2e/released/testdata/volume.yaml"`)
	s.await(`kubectl exec -n db writer -- sh -c 'echo before >/data/file && echo written'`, "written")
	s.run("$OLD backup now")
	s.run(`kubectl exec -n db writer -- sh -c 'echo after >>/data/file'`)

	stopIngress := s.request(`kubectl get ingress shop -o jsonpath='{.status.loadBalancer.ingress[0].ip}'`)
	stopService := s.request(`kubectl get service shop -o jsonpath='{.spec.clusterIP}'`)
	s.run("kubectl set env deployment/shop VERSION=second")
	s.await("$OLD rollout status deployment/shop --watch=false", "AwaitingApproval")

	const proxies = `kubectl get pods -n muster-ingress -o jsonpath='{.items[*].metadata.name}'`
	oldProxy := s.run(proxies)
	upgradeServers(t, c, released)
	c.replaceAgent(t, harness.Muster())
	s.await(fmt.Sprintf("pods=$(%s) && case $pods in *%s*) ;; ?*) echo replaced ;; esac", proxies, oldProxy), "replaced")
	s.run("muster upgrade confirm") // This changes nothing if the release has the highest level.

	s.await("muster rollout status deployment/shop --watch=false", "AwaitingApproval")
	s.run("muster rollout promote deployment/shop && muster rollout status deployment/shop")
	s.await("echo pods=$(kubectl get pods -l app=shop -o name | wc -l).", "pods=2.")
	stopIngress()
	stopService()

	s.run("muster backup restore --namespace db --into from-release")
	s.run("muster backup now && muster backup restore --namespace db --into from-upgrade")
	for namespace, want := range map[string]string{"db": "before after.", "from-release": "before.", "from-upgrade": "before after."} {
		s.await("echo $(kubectl exec -n "+namespace+" writer -- cat /data/file).", want)
	}
}

// session is an administrator's terminal.
type session struct {
	*testing.T
	cluster *cluster
	shell   harness.Shell
}

func (s session) run(command string) string {
	s.Helper()
	return s.shell.Must(s, command)
}

func (s session) await(command, want string) {
	s.Helper()
	s.shell.Wait(s, command, want)
}

// request sends requests from the node to the address that a command prints, each on a new connection. The returned function
// stops the requests, and checks that all succeeded and that both versions of the application responded.
func (s session) request(address string) (stop func()) {
	s.Helper()
	const curl = "curl -sS -m 10 -H 'Host: shop.example.com' -H 'Connection: close' "
	url := "http://" + s.run(address)
	onNode := []string{"dev", "exec", "--name", s.cluster.Name, "--data-dir", s.cluster.Dir, "node1", "--"}
	s.await("muster "+strings.Join(onNode, " ")+" "+curl+url, "first")
	responses := filepath.Join(s.TempDir(), "responses")
	loop := start(s.T, harness.Muster(), append(onNode, "sh", "-c",
		`until [ -e "$0.stop" ]; do `+curl+`--rate 10/s -w '%{http_code}\n' "$1/?[1-10]"; done >"$0" 2>&1`, responses, url)...)
	return func() {
		s.Helper()
		harness.WriteFile(s, responses+".stop", "")
		poll.True(s, "the requests end", loop.exited)
		counts := map[string]int{}
		for line := range strings.Lines(s.run("cat " + responses)) {
			counts[strings.TrimSpace(line)]++
		}
		s.Logf("responses of %s: %v", url, counts)
		if len(counts) != 3 || counts["first"] == 0 || counts["second"] == 0 || counts["200"] != counts["first"]+counts["second"] {
			s.Errorf("%s: want only the status 200, from both versions", url)
		}
	}
}
