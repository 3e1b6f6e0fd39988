package restore

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// inspectTimeout is how long a node may take to look at a host path.
const inspectTimeout = 10 * time.Second

// hostCheck asks the nodes for the host paths of the workloads that a call is about to restore.
type hostCheck struct {
	nodes []*corev1.Node
	// inspect returns why a node's path is unusable, or "".
	inspect func(node *corev1.Node, path string) string
	// known has the results of inspect, by hostpaths.Title.
	known map[string]string
}

func (n *namespace) newHostCheck(ctx context.Context, view state.View) hostCheck {
	return hostCheck{
		nodes:   hostpaths.Nodes(hostpaths.In(view)),
		known:   map[string]string{},
		inspect: func(node *corev1.Node, path string) string { return n.inspect(ctx, node, path) },
	}
}

// missing implements plan.Restore.MissingHostData. The scheduler knows nothing about host paths, so every node that
// could get a pod needs the data.
func (h hostCheck) missing(spec *corev1.PodSpec, volumeNodes *corev1.VolumeNodeAffinity, path string) string {
	nodes := slices.DeleteFunc(hostpaths.Matching(spec, h.nodes), func(node *corev1.Node) bool {
		volume := &corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{NodeAffinity: volumeNodes}}
		return volumebinding.CheckNodeAffinity(volume, node.Labels) != nil
	})
	available := slices.DeleteFunc(slices.Clone(nodes), func(node *corev1.Node) bool { return !schedulable(node, spec) })
	if len(available) > 0 {
		nodes = available
	}
	if len(nodes) == 0 {
		return "no node that it can run on exists, so the data of the host path " + path + " is missing"
	}
	for _, node := range nodes {
		title := hostpaths.Title(node.Name, path)
		if _, asked := h.known[title]; !asked {
			h.known[title] = h.inspect(node, path)
		}
		problem := h.known[title]
		if problem == "" {
			continue
		}
		if len(nodes) > 1 {
			problem += ", and no nodeSelector keeps its pods off that node"
		}
		return problem
	}
	return ""
}

// schedulable reports whether the scheduler could choose a node now.
func schedulable(node *corev1.Node, spec *corev1.PodSpec) bool {
	blocks := func(t *corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }
	_, untolerated := helpers.FindMatchingUntoleratedTaint(klog.Logger{}, node.Spec.Taints, spec.Tolerations, blocks, false)
	return nodestate.Ready(node) && !node.Spec.Unschedulable && !untolerated
}

func (n *namespace) inspect(ctx context.Context, node *corev1.Node, path string) string {
	if !handlesHostPaths(node) {
		if n.saved.KeepExisting {
			return ""
		}
		return fmt.Sprintf("node %s does not run a current Muster agent, so it cannot check the host path %s", node.Name, path)
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	exists, hasData, err := n.config.Nodes.InspectHostPath(ctx, node, path)
	switch {
	case err != nil:
		return fmt.Sprintf("node %s could not check the host path %s (%s)", node.Name, path, oneLine(err))
	case hasData, exists && n.saved.KeepExisting:
		return ""
	case exists:
		return fmt.Sprintf("the host path %s is empty on node %s (if it should have files, see `muster restore %[2]s:%[1]s`)", path, node.Name)
	default:
		return fmt.Sprintf("the host path %s is missing on node %s (see `muster restore %[2]s:%[1]s`)", path, node.Name)
	}
}

func handlesHostPaths(node *corev1.Node) bool {
	return nodefeatures.Level(node) >= level.Floor
}
