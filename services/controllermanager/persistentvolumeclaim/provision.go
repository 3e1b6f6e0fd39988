package persistentvolumeclaim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// provision provisions a volume immediately, regardless of where its pods will run.
func (d *decision) provision() {
	switch provisioner := csimigration.Driver(d.Class.Provisioner); {
	case provisioner == volumebinding.LocalProvisioner:
		d.provisionLocal()
	case strings.HasPrefix(provisioner, "kubernetes.io/"):
		// These are the in-tree plugins without a CSI driver, and kubernetes.io/no-provisioner.
		d.wait(corev1.EventTypeWarning, "ProvisioningFailed", "no volume plugin matched name: %s", provisioner)
	default:
		if d.Claim.Annotations[volumebinding.AnnotationProvisioner] != provisioner {
			d.plan.Claim = volumebinding.Provisioned(d.Claim, provisioner, "")
		}
		d.wait(corev1.EventTypeNormal, "ExternalProvisioning", "Waiting for a volume to be created either by the external provisioner '%s' "+
			"or manually by the system administrator. If volume creation is delayed, please verify that "+
			"the provisioner is running and correctly registered.", provisioner)
	}
}

// provisionLocal provisions a local volume on the node of its data source, or else on the node with the most
// available storage.
func (d *decision) provisionLocal() {
	origin, err := d.localOrigin()
	var node *corev1.Node
	if err == nil {
		node, err = d.chooseNode(origin.Host)
	}
	if err != nil {
		d.wait(corev1.EventTypeWarning, "ProvisioningFailed", "%v", err)
		return
	}
	claim := volumebinding.Provisioned(d.Claim, d.Class.Provisioner, "")
	volume := volumebinding.NewLocal(claim, d.Class, node.Labels[corev1.LabelHostname])
	if origin.Host != "" {
		localvolume.SetSource(volume, origin.Source)
	}
	d.plan.Claim, d.plan.Volume = volumebinding.Bind(claim, volume)
	d.plan.New, d.plan.Unchanged = true, origin.Objects
	d.event(corev1.EventTypeNormal, "ProvisioningSucceeded", "Successfully provisioned volume %s on node %s", volume.Name, node.Name)
}

// localOrigin checks that the PVC can get a local volume, and returns the data to copy, if any.
func (d *decision) localOrigin() (volumes.Origin, error) {
	if err := volumebinding.LocalSupports(d.Claim, d.Class); err != nil || !volumebinding.Copies(d.Claim, d.Class) {
		return volumes.Origin{}, err
	}
	origin, err := d.Origin()
	if err != nil {
		return origin, fmt.Errorf("the data source cannot be copied: %w", err)
	}
	if size := volumebinding.Size(d.Claim.Spec.Resources.Requests); size < origin.Size {
		return origin, fmt.Errorf("the PVC requests %s, but its data source requires at least %s; recreate the PVC with a larger request",
			volumebinding.Bytes(size), volumebinding.Bytes(origin.Size))
	}
	return origin, nil
}

// chooseNode returns the node for a new local volume. Unless host is empty, it must be that node.
func (d *decision) chooseNode(host string) (*corev1.Node, error) {
	size, needsFeature := volumebinding.Size(d.Claim.Spec.Resources.Requests), volumebinding.NeedsVolumeData(d.Claim, d.Class)
	disks := slices.DeleteFunc(d.Disks(), func(disk Disk) bool {
		return !volumebinding.Allowed(d.Class.AllowedTopologies, disk.Node) || (needsFeature && !slices.Contains(disk.Node.Status.DeclaredFeatures, nodefeatures.VolumeData))
	})
	slices.SortFunc(disks, func(a, b Disk) int {
		return cmp.Or(cmp.Compare(b.Available, a.Available), strings.Compare(a.Node.Name, b.Node.Name))
	})
	i := slices.IndexFunc(disks, func(disk Disk) bool { return host == "" || disk.Node.Labels[corev1.LabelHostname] == host })
	switch {
	case i < 0 && host != "":
		return nil, fmt.Errorf("node %s has the data source, but cannot host the volume: the node must be ready, schedulable, upgraded, and allowed by the StorageClass", host)
	case i < 0:
		return nil, errors.New("no ready node can host the volume")
	case disks[i].Available < size && host != "":
		return nil, fmt.Errorf("node %s has the data source, but only %s of free storage", host, volumebinding.Bytes(disks[i].Available))
	case disks[i].Available < size:
		return nil, fmt.Errorf("no node has enough free storage; the maximum is %s on %s", volumebinding.Bytes(disks[i].Available), disks[i].Node.Name)
	}
	node := disks[i].Node
	if others := slices.Delete(disks, i, i+1); volumebinding.NeedsStandbySpace(d.Claim, d.Class) && (len(others) == 0 || others[0].Available < size) {
		return nil, fmt.Errorf("StorageClass %s requests a standby, but no second node has %s of free storage", d.Class.Name, volumebinding.Bytes(size))
	}
	return node, nil
}
