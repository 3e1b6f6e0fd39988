//go:build e2e

package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/poll"
)

func TestNodeLostItsEndpointsLeaveAndRequestsSucceed(t *testing.T) {
	t.Cleanup(func() { awaitHealthy(t) })
	applyExamples(t, "node")
	ip := kubectl(t, "-n", "node", "get", "service", "whoami-clusterip", "-o", "jsonpath={.spec.clusterIP}")
	onNode2 := strings.Fields(kubectl(t, "-n", "node", "get", "pods", "-l", "app=whoami", "--field-selector=spec.nodeName=node2", "-o", "jsonpath={.items[*].status.podIP}"))
	if len(onNode2) == 0 {
		t.Fatal("no pod on node2")
	}
	awaitAnswers(t, "node1", ip+":8080", podsOf(t, "node"))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	requests := askOn(ctx, 4, ip+":8080")
	requests.await(t, 20)
	defer func() {
		if _, err := cluster.Dev(contextOf(t), "start", "node2"); err != nil {
			t.Error(err)
		}
		kubectl(t, "wait", "--for=condition=Ready", "node/node2")
	}()
	start := time.Now()
	cluster.MustDev(t, "kill", "node2")
	awaitEndpointsGone(t, "node", onNode2)
	// Endpoints also leave when only the agent is down, but much later, and with Ready False.
	if ready := kubectl(t, "get", "node", "node2", "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].status}`); ready != "Unknown" {
		t.Errorf("the lost node has Ready %s, want Unknown", ready)
	}
	requests.await(t, requests.count()+50)
	poll.NoError(t, func() error {
		if out := kubectl(t, "-n", "node", "get", "deployment", "whoami-deployment", "-o", "jsonpath={.spec.replicas} {.status.readyReplicas}"); !same(strings.Fields(out)) {
			return fmt.Errorf("pods wanted and ready: %s", out)
		}
		return nil
	})
	t.Logf("its pods run elsewhere after %v", time.Since(start))
	cancel()
	requests.check(t, start)
}

func same(two []string) bool { return len(two) == 2 && two[0] == two[1] }

// awaitEndpointsGone waits until none of the addresses is a ready endpoint of
// the whoami Service.
func awaitEndpointsGone(t *testing.T, namespace string, addresses []string) {
	t.Helper()
	poll.NoError(t, func() error {
		ready := kubectl(t, "-n", namespace, "get", "endpointslices", "-l", "kubernetes.io/service-name=whoami-clusterip", "-o",
			`jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].addresses[0]}`)
		for _, address := range addresses {
			if strings.Contains(" "+ready+" ", " "+address+" ") {
				return fmt.Errorf("%s is ready", address)
			}
		}
		return nil
	})
}

// requests are those of clients on node1 that ask an address all the time, each
// on a connection of its own.
type requests struct {
	mu   sync.Mutex
	done []request
	all  sync.WaitGroup
}

type request struct {
	begun, ended time.Time
	err          error
}

func askOn(ctx context.Context, clients int, address string) *requests {
	r := &requests{}
	for range clients {
		r.all.Go(func() {
			for ctx.Err() == nil {
				begun := time.Now()
				// Of its own context: a request under way is not to be cut by the test's end.
				out, err := cluster.Exec(context.WithoutCancel(ctx), "node1", "curl", "-sS", "--max-time", maxTime, address)
				if err == nil && !strings.HasPrefix(out, "I'm ") {
					err = fmt.Errorf("answered %q", out)
				}
				r.mu.Lock()
				r.done = append(r.done, request{begun, time.Now(), err})
				r.mu.Unlock()
			}
		})
	}
	return r
}

func (r *requests) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.done)
}

func (r *requests) await(t *testing.T, n int) {
	t.Helper()
	poll.NoError(t, func() error {
		if got := r.count(); got < n {
			return fmt.Errorf("%d of %d requests ended", got, n)
		}
		return nil
	})
}

// check wants that every request succeeded, but for those that the fault found
// under way: what a machine has taken with it, no proxy can answer.
func (r *requests) check(t *testing.T, fault time.Time) {
	t.Helper()
	r.all.Wait()
	var longest time.Duration
	after := 0
	for _, one := range r.done {
		if one.begun.Before(fault) {
			if one.err != nil && one.ended.Before(fault) {
				t.Errorf("before the fault: %v", one.err)
			}
			continue
		}
		after++
		longest = max(longest, one.ended.Sub(one.begun))
		if one.err != nil {
			t.Errorf("begun %v after the fault, ended %v later: %v", one.begun.Sub(fault), one.ended.Sub(one.begun), one.err)
		}
	}
	t.Logf("%d requests after the fault, the longest took %v", after, longest)
}
