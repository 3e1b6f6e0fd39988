package combined_test

import (
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

func (w *world) node(n string) *sim.Node { return w.cluster.Nodes[number(n)-1] }

func (w *world) setUnschedulable(n *sim.Node, value bool) error {
	_, err := sdk.MergePatch[*corev1.Node](w.ctx, w.cluster.Client, "", n.Name, "", fields{"spec": fields{"unschedulable": value}})
	return err
}

// cordon leaves no capacity for new pods, or restores all capacity.
func (w *world) cordon(state string) (err error) {
	for _, n := range w.cluster.Nodes {
		err = errors.Join(err, w.setUnschedulable(n, state == "on"))
	}
	return err
}

// drain cordons a node and tries once to evict each of its pods.
func (w *world) drain(n string) error {
	node := w.node(n)
	if err := w.setUnschedulable(node, true); err != nil {
		return err
	}
	ready := w.now.count(func(p podView) bool { return p.ready })
	for _, p := range w.now.pods {
		if p.node != node.Name || w.has("daemonset") {
			continue
		}
		if sdk.Evict(w.ctx, w.cluster.Client, namespace, p.name, sdk.DeleteOptions{UID: p.uid}) != nil {
			continue
		}
		w.disturbed[p.uid] = true
		if !p.ready {
			continue
		}
		if ready--; w.has("budget") && ready < w.now.replicas-1 && !w.recently("scaled") {
			w.violate("budget", "the eviction of %s leaves %d ready pods", p.name, ready)
		}
	}
	return nil
}

// breakNode begins a fault that lasts until a repair or the next fault of a node.
func (w *world) breakNode(n *sim.Node, begin, end func()) error {
	_ = w.repairNode("")
	begin()
	w.broken, w.repair = n.Name, end
	return nil
}

func (w *world) repairNode(string) error {
	if w.broken == "" {
		return errInapplicable
	}
	w.repair()
	w.broken, w.powerless = "", false
	return nil
}

func (w *world) powerOff(n string) error {
	node := w.node(n)
	return w.breakNode(node, func() { node.PowerOff(); w.powerless = true }, node.PowerOn)
}

func (w *world) partition(n string) error {
	return w.breakNode(w.node(n), w.node(n).Cut, w.node(n).Heal)
}

func (w *world) killAgent(n string) error {
	return w.breakNode(w.node(n), w.node(n).Kill, w.node(n).Start)
}

// breakServer interrupts the server of the leading controller manager. Nothing is checked meanwhile, because the
// observer's watches may be stale.
func (w *world) breakServer(seconds string, begin, end func(*sim.Server)) error {
	server := w.cluster.Holder("kube-controller-manager")
	w.observer.stop()
	begin(server)
	time.Sleep(time.Duration(number(seconds)) * time.Second)
	end(server)
	server.WaitReady()
	w.observer = observe(w.cluster)
	w.mark("blind")
	return nil
}

func (w *world) killServer(seconds string) error {
	return w.breakServer(seconds, (*sim.Server).Kill, (*sim.Server).Start)
}

func (w *world) partitionServer(seconds string) error {
	return w.breakServer(seconds, (*sim.Server).Cut, (*sim.Server).Heal)
}
