package combined_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/sdk"
)

// platform is where a cluster runs: in a simulation, or as real processes.
type platform interface {
	// settle returns when the observer has seen the cluster's reaction to what has happened.
	settle(*observer)
	// configOf returns the configuration with which the container of a scheduled pod last started, or "".
	configOf(*corev1.Pod) release
	// breakNode and breakServer begin a fault.
	breakNode(fault, name string) (repair func())
	breakServer(fault, name string) (repair func())
	// serve sends a world's traffic of one tick, and checks what only the platform can see.
	serve(*world)
}

// cluster runs several scripts at the same time, each in its own namespace. Its faults hit all of them.
type cluster struct {
	platform
	ctx    context.Context
	client *sdk.Client
	// program is the command of the application's container.
	program []string
	// blind is set while a server is interrupted, and calm after the last fault.
	blind, calm atomic.Bool

	mu sync.Mutex
	// faults lists the steps so far, and repair ends the current fault of a node.
	faults []string
	repair func()
}

// faults are the steps that affect the whole cluster, with the arguments that the generator chooses from.
var faults = map[string]string{
	"drain": "1 2 3", "cordon": "on on off", "power-off": "1 2 3", "partition": "1 2 3", "kill-agent": "1 2 3", "fill-disk": "1 2 3",
	"repair": "", "kill-server": "1 20 60", "partition-server": "5 30",
}

// play runs the scripts while it takes the steps of the faults.
func (c *cluster) play(t *testing.T, faults []string, scripts ...script) []outcome {
	c.ctx = t.Context()
	if err := c.patchNode(proxyNode, fields{"metadata": fields{"labels": fields{"muster.io/ingress": "true"}}}); err != nil {
		t.Fatal(err)
	}
	results := make([]outcome, len(scripts))
	var started, playing sync.WaitGroup
	for i, s := range scripts {
		started.Add(1)
		playing.Go(func() { results[i] = newWorld(c, fmt.Sprint("script", i), s).play(started.Done) })
	}
	started.Wait()
	for _, step := range faults {
		if seconds, ok := strings.CutPrefix(step, "wait "); ok {
			time.Sleep(time.Duration(number(seconds)) * time.Second)
		} else if err := c.inflict(step); err != nil && !errors.Is(err, errInapplicable) {
			t.Errorf("%s: %v", step, err)
		}
	}
	c.calm.Store(true)
	playing.Wait()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		if _, err := sdk.Get[*corev1.Namespace](c.ctx, c.client, "", ingressconfig.Namespace); err != nil {
			return results
		} else if time.Now().After(end) {
			t.Fatal("the ingress proxies remain without an Ingress")
		}
	}
}

// inflict takes one step of the faults. The fault of a node lasts until a repair or the next fault of a node.
func (c *cluster) inflict(step string) error {
	switch verb, argument, _ := strings.Cut(step, " "); verb {
	case "cordon": // leaves no capacity for new pods, or restores all capacity
		defer c.record(step)
		return errors.Join(c.cordon("1", argument == "on"), c.cordon("2", argument == "on"), c.cordon("3", argument == "on"))
	case "drain": // Each world evicts its own pods.
		defer c.record(step)
		return c.cordon(argument, true)
	case "kill-server", "partition-server":
		return c.interruptServer(verb, argument)
	case "repair":
		c.mu.Lock()
		repair := c.repair
		c.repair = nil
		c.mu.Unlock()
		if repair == nil {
			return errInapplicable
		}
		repair()
		c.record(step)
	default:
		_ = c.inflict("repair") // There may be nothing to repair.
		c.record(step)
		repair := c.breakNode(verb, "node"+argument)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.repair = repair
	}
	return nil
}

func (c *cluster) record(step string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = append(c.faults, step)
}

// faultsAfter returns the steps after the first n.
func (c *cluster) faultsAfter(n int) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.faults[n:])
}

func (c *cluster) patchNode(node string, change fields) error {
	_, err := sdk.MergePatch[*corev1.Node](c.ctx, c.client, "", node, "", change)
	return err
}

func (c *cluster) cordon(n string, value bool) error {
	return c.patchNode("node"+n, fields{"spec": fields{"unschedulable": value}})
}

// interruptServer interrupts the server of the leading controller manager.
func (c *cluster) interruptServer(fault, seconds string) error {
	lease, err := sdk.Get[*coordinationv1.Lease](c.ctx, c.client, "kube-system", "kube-controller-manager")
	if err != nil || ptr.Deref(lease.Spec.HolderIdentity, "") == "" {
		return cmp.Or(err, errInapplicable)
	}
	c.blind.Store(true)
	defer c.blind.Store(false)
	c.record(fault + " " + seconds)
	time.Sleep(2 * tick) // The worlds finish their steps.
	repair := c.breakServer(fault, (*lease.Spec.HolderIdentity)[:len("server1")])
	time.Sleep(time.Duration(number(seconds)) * time.Second)
	repair()
	return nil
}

// suffer follows the cluster's faults. Nothing is checked while a server is interrupted, because the observer's
// watches may be stale. It returns for how long that was.
func (w *world) suffer() (blind time.Duration) {
	for _, step := range w.cluster.faultsAfter(w.suffered) {
		w.suffered++
		w.note(step)
		w.mark("fault")
		verb, argument, _ := strings.Cut(step, " ")
		w.reach(verb, w.now.state.Phase)
		switch verb {
		case "cordon":
			w.cordoned = argument == "on"
		case "drain":
			w.cordoned = true
			w.evict("node" + argument)
		case "kill-server", "partition-server":
			began := time.Now()
			for w.observer.stop(); w.cluster.blind.Load(); {
				time.Sleep(tick)
			}
			w.observer, w.noted = observe(w), time.Now()
			w.mark("blind")
			clear(w.since)
			blind += time.Since(began)
		case "repair":
			w.broken, w.powerless, w.agentless = "", false, false
		default:
			w.broken, w.powerless, w.agentless = "node"+argument, verb == "power-off", verb == "kill-agent"
			w.disturb()
		}
	}
	return blind
}

// disturb marks the pods of the broken node.
func (w *world) disturb() {
	for _, p := range w.now.pods {
		if p.node != "" && p.node == w.broken {
			w.disturbed[p.uid] = true
		}
	}
}

// evict tries once to evict each pod of a node.
func (w *world) evict(node string) {
	now := w.observer.view()
	ready := now.count(func(p podView) bool { return p.ready })
	for _, p := range now.pods {
		if p.node != node || w.has("daemonset") || sdk.Evict(w.ctx, w.client, w.namespace, p.name, sdk.DeleteOptions{UID: p.uid}) != nil {
			continue
		}
		w.disturbed[p.uid] = true
		if !p.ready {
			continue
		}
		ready--
		if w.has("budget") && ready < min(now.replicas, w.now.replicas)-1 && !w.recently("scaled") {
			w.violate("budget", "the eviction of %s leaves %d ready pods", p.name, ready)
		}
	}
}
