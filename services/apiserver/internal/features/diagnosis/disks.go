package diagnosis

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/nodestate"
)

// failedDisk returns the problem of a node with a failed disk, which explains its other faults, or nil. The report of
// an unreachable node may be out of date.
func failedDisk(node *corev1.Node) *problem {
	f := nodefault.Of(node, nodefault.DiskFailed)
	ready := nodestate.Condition(node, corev1.NodeReady)
	if f.Reason == "" || ready == nil || ready.Status == corev1.ConditionUnknown {
		return nil
	}
	return &problem{
		cause:       finding.DiskFailed,
		subject:     nodes.of(node),
		health:      failing,
		since:       nodestate.Condition(node, nodefault.DiskFailed).LastTransitionTime.Time,
		title:       "A disk of node " + node.Name + " has failed",
		explanation: sentence(f.Message) + " The node gets no new pods.",
		next:        repairDisk(node.Name),
		command:     nodes.of(node).describe(),
	}
}

func repairDisk(machine string) string {
	return "Look for the cause with `dmesg` on the machine. Repair the disk or its filesystem and reboot, " +
		"or use `muster machine replace " + machine + " NEW`."
}

// lowDisk returns the warning of a node that will soon have disk pressure, or nil.
func lowDisk(node *corev1.Node) *problem {
	f := nodefault.Of(node, nodefault.DiskLow)
	pressure := nodestate.Condition(node, corev1.NodeDiskPressure)
	underPressure := pressure != nil && pressure.Status == corev1.ConditionTrue && !lingers(pressure)
	if f.Reason == "" || underPressure || !nodestate.Ready(node) {
		return nil
	}
	return &problem{
		cause:       finding.DiskLow,
		subject:     nodes.of(node),
		since:       nodestate.Condition(node, nodefault.DiskLow).LastTransitionTime.Time,
		title:       "A disk of node " + node.Name + " is almost full",
		explanation: sentence(f.Message),
		next: "Delete data on the node, or enlarge its disk. `muster top pvcs` and `muster volume trash list` show the sizes of volumes. " +
			"At the threshold, the node first deletes its unused images.",
		command: nodes.of(node).describe(),
	}
}

// diskProblem returns the problem of the node with a hostname label if one of its disks has failed.
func (s *nodeRules) diskProblem(host string) *problem {
	if node := s.hostOwner(host); node != nil && s.troubled[node.Name] != nil && s.troubled[node.Name].cause == finding.DiskFailed {
		return s.troubled[node.Name]
	}
	return nil
}
