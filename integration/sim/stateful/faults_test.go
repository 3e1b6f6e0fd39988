package stateful_test

import (
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// longOutage is covered when a node returns with a running database whose pod has been deleted in the meantime.
const longOutage = "node returns after minutes with a deleted writer"

// aftermath is how long a command may still fail after a fault.
const aftermath = 30 * time.Second

// faults are the steps "NAME NODE SECONDS", which affect all scripts.
var faults = map[string]func(*cluster, *sim.Node) (repair func()){
	"partition": func(_ *cluster, n *sim.Node) func() {
		n.Cut()
		return n.Heal
	},
	"power-off": func(_ *cluster, n *sim.Node) func() {
		n.PowerOff()
		return n.PowerOn
	},
	"kill-agent": func(_ *cluster, n *sim.Node) func() {
		n.Kill()
		return n.Start
	},
	"restart-agent": func(_ *cluster, n *sim.Node) func() {
		n.Stop()
		return n.Start
	},
	"fill-disk":   (*cluster).fillDisk,
	"drain":       (*cluster).drain,
	"remove-node": (*cluster).removeNode,
}

// inflict takes one fault after another.
func (c *cluster) inflict(steps []string) {
	defer c.calm.Store(true)
	for _, step := range steps {
		words := strings.Fields(step)
		duration := seconds(words[len(words)-1])
		if words[0] == "wait" {
			time.Sleep(duration)
			continue
		}
		n := c.Nodes[must(strconv.Atoi(words[1]))-1]
		c.recovered.Store(time.Now().Add(duration + aftermath).Unix())
		c.each(func(w *world) { w.faultBegins(words[0], n.Name) })
		repair := faults[words[0]](c, n)
		c.edges.Add(1)
		time.Sleep(duration)
		c.each(func(w *world) { w.faultEnds(n.Name, duration) })
		repair()
		c.edges.Add(1)
		time.Sleep(time.Second)
	}
}

func (w *world) faultBegins(fault, node string) {
	w.log("! %s %s", fault, node)
	if db := w.serving(); db != nil && db.node == node {
		w.reach(fault)
	}
}

func (w *world) faultEnds(node string, duration time.Duration) {
	w.log("! repair %s", node)
	w.write()
	db := w.serving()
	if db == nil || db.node != node || duration < 5*time.Minute {
		return
	}
	if !slices.ContainsFunc(w.podsOf(database), func(p *corev1.Pod) bool { return string(p.UID) == db.pod && p.DeletionTimestamp == nil }) {
		w.reach(longOutage)
	}
}

// fillDisk causes node-pressure evictions. The trash measures the real file system, and is not affected.
func (c *cluster) fillDisk(n *sim.Node) (repair func()) {
	n.Runtime.WriteAll(1 << 38)
	full := map[pressure.Signal]pressure.Observation{pressure.NodeDisk: {Capacity: 1 << 40}}
	n.Left.Store(&pressure.Observations{Signals: full, OneDisk: true})
	return func() { n.Left.Store(nil) }
}

// drain skips the running pods of DaemonSets, as kubectl does.
func (c *cluster) drain(n *sim.Node) (repair func()) {
	cordon := func(value bool) {
		_, err := sdk.MergePatch[*corev1.Node](c.ctx, c.Client, "", n.Name, "", nested(value, "spec", "unschedulable"))
		c.check(err)
	}
	cordon(true)
	for _, pod := range c.pods.List() {
		owner := metav1.GetControllerOf(pod)
		stays := owner != nil && owner.Kind == "DaemonSet" && pod.Status.Phase != corev1.PodSucceeded
		if pod.Spec.NodeName == n.Name && !stays {
			_ = sdk.Evict(c.ctx, c.Client, pod.Namespace, pod.Name, sdk.DeleteOptions{}) // The pod or its namespace may be gone.
		}
	}
	return func() { cordon(false) }
}

// removeNode deletes the Node of a machine that is off. The machine registers again with its disk.
func (c *cluster) removeNode(n *sim.Node) (repair func()) {
	n.PowerOff()
	c.check(sdk.Delete[*corev1.Node](c.ctx, c.Client, "", n.Name, sdk.DeleteOptions{}))
	n.Pods = &sim.PodNetwork{} // The new Node may get another pod CIDR.
	return n.PowerOn
}
