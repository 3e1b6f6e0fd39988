//go:build long

package wan_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/machines"
)

var soak = flag.Duration("soak", time.Minute, "how long TestSlowLinks watches the cluster")

// TestSlowLinks has three servers, and two nodes behind NAT. Each packet between two machines is
// delayed by 150 ms, and 2% are lost, from the start.
func TestSlowLinks(t *testing.T) {
	c := newCluster(t)
	slow := func(router *machines.Router) *machines.Router {
		router.Delay(t, 75*time.Millisecond, 1)
		return router
	}
	for i, name := range []string{"first", "second", "third"} {
		address := fmt.Sprint("192.0.2.", i+1)
		c.add(t, slow(c.Public(t, address)), name, address, "muster", wireGuard)
	}
	for i, name := range []string{"home", "office"} {
		c.add(t, slow(c.NAT(t, fmt.Sprint("203.0.113.", i+1), "192.168.1.2")), name, "192.168.1.2", "muster-agent", wireGuard)
	}
	servers, home, office := c.hosts[:3], c.hosts[3], c.hosts[4]
	c.wait(t, "muster member | grep -E 'leader|voter' | grep -c healthy | grep -x 3")
	c.startProbes(t)
	c.connected(t)
	target := c.podIP(t, office) + ":8000"
	between := fetch(target)

	t.Run("nothing fails over", func(t *testing.T) {
		before, end := c.wait(t, stable), time.Now().Add(*soak)
		finish := c.Capture(t)
		t.Run("quick start", func(t *testing.T) { c.quickStart(t, home) })
		t.Run("requests to agents", func(t *testing.T) { c.reachesAgent(t, office) })
		t.Run("doctor", func(t *testing.T) { t.Log(home.Wait(t, doctor, healthy...)) })
		for time.Now().Before(end) {
			home.Wait(t, between)
			c.wait(t, "kubectl annotate --overwrite pod home time=$(date +%s)")
			time.Sleep(5 * time.Second)
		}
		if after := c.wait(t, stable); after != before {
			t.Errorf("the cluster changed from\n%s\nto\n%s\n%s", before, after, c.wait(t, "kubectl get events -A"))
		}
		if containsMarker(t, finish()) {
			t.Error("the capture contains the pods' payload")
		}
	})
	t.Run("the relay is killed", func(t *testing.T) {
		const ready = `kubectl get node home office -o jsonpath='{..conditions[?(@.type=="Ready")].lastTransitionTime}'`
		before := c.wait(t, ready)
		_, path, _ := strings.Cut(home.Wait(t, doctor, "To office: WireGuard through the relay "), "To office: WireGuard through the relay ")
		address, _, _ := strings.Cut(path, ":")
		for _, s := range servers {
			if s.Address == address {
				s.Crash(t)
				began := time.Now()
				home.Wait(t, "until "+inPod+"curl -s --max-time 2 -o /dev/null "+target+"; do :; done")
				t.Logf("the pods were connected %v after %s was killed", time.Since(began), s.Name)
				home.Wait(t, between)
				s.PowerOn(t)
				c.wait(t, "muster member | grep -c healthy | grep -x 3")
				if after := c.wait(t, ready); after != before {
					t.Errorf("the nodes' readiness changed at %s, after %s", after, before)
				}
				return
			}
		}
		t.Fatalf("the relay %s is not a server", address)
	})
}

// stable prints what an election, a lost lease, a NotReady node or an eviction changes.
const stable = `kubectl get --raw /metrics | grep '^muster_raft_term'
kubectl -n kube-system get lease kube-scheduler kube-controller-manager -o custom-columns=:.metadata.name,:.spec.holderIdentity,:.spec.acquireTime
kubectl get nodes -o 'custom-columns=:.metadata.name,:.status.conditions[?(@.type=="Ready")].lastTransitionTime'
kubectl get pods -l node -o 'custom-columns=:.metadata.uid,:.metadata.deletionTimestamp,:.status.conditions[?(@.type=="Ready")].lastTransitionTime'`
