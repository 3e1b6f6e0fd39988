package persistentvolumeclaim

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// requested reports whether the PVC needs a local volume before it has a pod, for an import or for the data of a backup.
func (d *decision) requested() bool {
	return d.Claim.Annotations[localvolume.AnnotationProvisionOn] != "" &&
		d.Class.Provisioner == volumebinding.LocalProvisioner && !volumebinding.Copies(d.Claim, d.Class)
}

// provisionRequested removes the request even if it fails. A request that outlived its client would later put the
// volume on a node that the PVC's pod may not accept.
func (d *decision) provisionRequested() {
	claim := d.edit()
	delete(claim.Annotations, localvolume.AnnotationProvisionOn)
	node, err := d.requestedNode(d.Claim.Annotations[localvolume.AnnotationProvisionOn])
	if err != nil {
		d.wait(corev1.EventTypeWarning, "ProvisioningFailed", "%v", err)
		return
	}
	claim = volumebinding.Provisioned(claim, d.Class.Provisioner, "")
	volume := volumebinding.NewLocal(claim, d.Class, node.Labels[corev1.LabelHostname])
	d.plan.Claim, d.plan.Volume = volumebinding.Bind(claim, volume)
	d.plan.New = true
	d.event(corev1.EventTypeNormal, "ProvisioningSucceeded", "Successfully provisioned volume %s on node %s", volume.Name, node.Name)
}

func (d *decision) requestedNode(host string) (*corev1.Node, error) {
	if err := volumebinding.LocalSupports(d.Claim, d.Class); err != nil {
		return nil, err
	}
	disks := d.Disks()
	if host == localvolume.AnyNode {
		if untainted := slices.DeleteFunc(slices.Clone(disks), tainted); len(untainted) > 0 {
			d.Disks = func() []Disk { return untainted }
		}
		return d.chooseNode("")
	}
	i := slices.IndexFunc(disks, func(disk Disk) bool { return disk.Node.Labels[corev1.LabelHostname] == host })
	switch {
	case i < 0 || !volumebinding.Allowed(d.Class.AllowedTopologies, disks[i].Node):
		return nil, fmt.Errorf("node %s must exist, and be ready, schedulable and allowed by the StorageClass", host)
	case disks[i].Available < volumebinding.Size(d.Claim.Spec.Resources.Requests):
		return nil, fmt.Errorf("node %s has only %s of free storage", host, volumebinding.Bytes(disks[i].Available))
	}
	return d.chooseNode(host)
}

// tainted reports whether ordinary pods cannot run on a disk's node.
func tainted(disk Disk) bool {
	return slices.ContainsFunc(disk.Node.Spec.Taints, func(t corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule })
}
