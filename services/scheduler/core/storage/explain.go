package storage

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

// Explain returns details of why Filter rejects a node, and a remedy in which %s stands for the nodes. Either
// may be empty: a volume that is on other nodes has no remedy.
func (c *Claims) Explain(node *corev1.Node) (detail, remedy string) {
	reasons := c.Filter(node)
	if len(reasons) == 0 {
		return "", ""
	}
	switch reasons[0] {
	case reasonOncePod:
		return "", "delete the other pod that uses the ReadWriteOncePod PersistentVolumeClaim"
	case reasonOtherNode:
		return "", "stop the pods that use the PersistentVolumeClaim on the other node, or add ReadWriteMany to the accessModes of its PersistentVolume; if that node is permanently lost, delete the Node"
	case reasonDisk:
		return "", "delete the other pod that uses the same disk on %s"
	case reasonLimit:
		driver, limit := c.exceededLimit(node.Name)
		return fmt.Sprintf("the CSI driver %s attaches at most %d volumes to this node", driver, limit),
			"delete pods with volumes of the CSI driver " + driver + " on %s, and wait until their VolumeAttachments are deleted"
	case reasonAffinity, reasonZone:
		return fmt.Sprintf("PersistentVolume %q is not accessible from this node", c.culprit), ""
	case reasonStandby:
		return fmt.Sprintf("no other node has %s available for the standby", volumebinding.Bytes(c.standbySize)),
			"add a node or free storage on another node, or use a StorageClass without a standby"
	case reasonOldAgent:
		return "", "upgrade Muster on %s"
	case reasonHostname:
		return "the label " + corev1.LabelHostname + " differs from the node's name, or belongs to an older node",
			"give %s a unique name, and do not override the label " + corev1.LabelHostname
	case reasonNone, reasonFull:
		return c.explainUnbound(reasons[0], node)
	}
	return "", "run the node plugin of the CSI driver " + c.missingDriver(node.Name) + " on %s"
}

func (c *Claims) explainUnbound(reason string, node *corev1.Node) (detail, remedy string) {
	o := c.unsatisfied
	detail = fmt.Sprintf("PersistentVolumeClaim %q", o.claim.Name)
	switch {
	case reason == reasonFull && o.capacity < 0:
		return detail + ": no CSIStorageCapacity of the StorageClass " + o.class.Name + " covers this node", "check that the provisioner " + o.class.Provisioner + " runs on %s and reports capacity"
	case reason == reasonFull:
		return fmt.Sprintf("%s: the StorageClass %s has %s available", detail, o.class.Name, volumebinding.Bytes(o.capacity)), "free storage on %s, or request less in the PersistentVolumeClaim"
	case provisioningRequested(o.claim, o.class):
		return detail + " is being provisioned for node " + o.claim.Annotations[volumebinding.AnnotationSelectedNode], ""
	case !volumebinding.Allowed(o.class.AllowedTopologies, node):
		return detail + ": the node is not in the allowedTopologies of the StorageClass " + o.class.Name, "label %s to match the allowedTopologies of the StorageClass " + o.class.Name
	}
	return detail + ": no available PersistentVolume has its class, size, modes and attributes class",
		"create a PersistentVolume that matches the pod's PersistentVolumeClaim and is accessible from %s"
}

// Waits describes what a pod on a node still needs from CSI drivers. certain lists known causes of a delay,
// and possible the steps that only the node can observe.
func (b *Cache) Waits(pod *corev1.Pod, node string) (certain, possible []string) {
	for i := range pod.Spec.Volumes {
		volume := &pod.Spec.Volumes[i]
		u, _ := useOf(pod, volume)
		v, claim := b.volumeOf(u), b.claims[u.claim]
		if volume.CSI != nil {
			v.driver = volume.CSI.Driver
		}
		_, registered := b.limit(node, v.driver)
		why := ""
		switch {
		case claim != nil && !volumebinding.Bound(claim) && volumebinding.HasSelectedNode(claim):
			why = fmt.Sprintf("waits for %s to provision PersistentVolumeClaim %q", v.driver, claim.Name)
		case pod.Spec.NodeName == "":
		case u.claim.Name != "" && (claim == nil || !volumebinding.Bound(claim)):
			why = fmt.Sprintf("waits for PersistentVolumeClaim %q to be bound", u.claim.Name)
		case v.driver == "" || v.driver == volumebinding.LocalDriver:
		case !registered:
			why = fmt.Sprintf("waits for the CSI driver %s to register on node %s; check that its node plugin runs there", v.driver, node)
		default:
			if volume.CSI == nil {
				why = b.awaitedAttachment(v, node)
			}
			possible = append(possible, fmt.Sprintf("the CSI driver %s must mount volume %q", v.driver, volume.Name))
		}
		if why != "" {
			certain = append(certain, fmt.Sprintf("volume %q %s", volume.Name, why))
		}
	}
	return certain, possible
}

// awaitedAttachment returns why a volume is not attached to a node, or "" if it is or need not be.
func (b *Cache) awaitedAttachment(v csiVolume, node string) string {
	if d := b.drivers[v.driver]; d != nil && !ptr.Deref(d.Spec.AttachRequired, true) {
		return ""
	}
	why := "waits for the CSI driver " + v.driver + " to attach it"
	for _, a := range b.attachments[node] {
		switch {
		case b.attachedVolume(a) != v:
		case a.Status.Attached:
			return ""
		case a.Status.AttachError != nil:
			return why + ", which failed: " + a.Status.AttachError.Message
		default:
			return why + "; check that its attacher runs"
		}
	}
	for other, attachments := range b.attachments {
		for _, a := range attachments {
			if b.attachedVolume(a) == v {
				return why + ", and is still attached to node " + other
			}
		}
	}
	return why
}
