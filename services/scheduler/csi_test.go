package scheduler_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	volumehelper "k8s.io/component-helpers/storage/volume"
)

const csiDriver = "ebs.csi.aws.com"

func csiNode(name string, limit int32) *storagev1.CSINode {
	return &storagev1.CSINode{Name: name, Spec: storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{{
		Name: csiDriver, NodeID: name, Allocatable: &storagev1.VolumeNodeResources{Count: &limit}}}}}
}

// provision binds a PVC to a new CSI volume of the same name.
func (f *fixture) provision(name string, labels map[string]string) {
	f.Helper()
	update(f, "default", name, func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeName = name })
	time.Sleep(time.Second)
	updateStatus(f, "default", name, func(c *corev1.PersistentVolumeClaim) { c.Status.Phase = corev1.ClaimBound })
	time.Sleep(time.Second)
	create(f, &corev1.PersistentVolume{Name: name, Labels: labels, Spec: corev1.PersistentVolumeSpec{
		ClaimRef:               &corev1.ObjectReference{Namespace: "default", Name: name},
		PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: csiDriver, VolumeHandle: name}}}})
}

func attachment(volume, node string) *storagev1.VolumeAttachment {
	return &storagev1.VolumeAttachment{Name: volume, Spec: storagev1.VolumeAttachmentSpec{
		Attacher: csiDriver, NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume}}}
}

func TestAttachLimit(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "64"))
		create(f, csiNode("a", 3))
		create(f, class("ebs", "kubernetes.io/aws-ebs", storagev1.VolumeBindingWaitForFirstConsumer))
		create(f, claim("left", "", "1Gi"), claim("shared", "", "1Gi"), claim("new", "ebs", "1Gi"))
		f.provision("left", nil)
		f.provision("shared", nil)
		create(f, attachment("left", "a"), attachment("shared", "a"))
		s, _ := f.start("s")
		inline := func(name string) *corev1.Pod {
			p := pod(name, "1")
			p.Spec.Volumes = []corev1.Volume{{Name: "v", AWSElasticBlockStore: &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: "vol-1"}}}
			return p
		}
		create(f, inline("inline"), with(pod("p", "1"), "shared"), with(pod("q", "1"), "shared"))
		f.wantNode("q", "a")
		f.wantExplained(s, "q", `volume "shared" waits for the CSI driver ebs.csi.aws.com to attach it`)
		create(f, inline("twin"), with(pod("extra", "1"), "new"))
		f.wantPending("twin", "node(s) had no available disk")
		f.wantPending("extra", "node(s) exceed max volume count")
		f.wantExplained(s, "extra", "attaches at most 3 volumes", "delete pods with volumes of the CSI driver ebs.csi.aws.com on a")
		remove[*storagev1.VolumeAttachment](f, "", "left")
		f.waits("extra", "a")
		if got := f.claim("new").Annotations[volumehelper.AnnStorageProvisioner]; got != csiDriver {
			t.Errorf("provisioner %q", got)
		}
		create(f, with(pod("late", "1"), "left"))
		f.wantPending("late", "node(s) exceed max volume count")
		update(f, "", "a", func(n *storagev1.CSINode) { n.Spec = csiNode("a", 4).Spec })
		f.wantNode("late", "a")
	})
}

func TestVolumeNeedsItsDriverAndZone(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := node("a", "4"), node("b", "4")
		a.Labels[corev1.LabelTopologyZone], b.Labels[corev1.LabelTopologyZone] = "1", "2"
		create(f, a, b)
		create(f, csiNode("a", 9))
		create(f, &storagev1.CSIDriver{Name: csiDriver, Spec: storagev1.CSIDriverSpec{PreventPodSchedulingIfMissing: new(true)}})
		create(f, claim("data", "", "1Gi"))
		f.provision("data", map[string]string{corev1.LabelFailureDomainBetaZone: "2__3"})
		s, _ := f.start("s")
		create(f, with(pod("p", "1"), "data"))
		f.wantPending("p", "1 ebs.csi.aws.com CSI driver is not installed on the node, 1 node(s) had no available volume zone")
		f.wantExplained(s, "p", "run the node plugin of the CSI driver ebs.csi.aws.com on b", `PersistentVolume "data" is not accessible`)
		create(f, csiNode("b", 9))
		f.wantNode("p", "b")
	})
}

// A pod keeps its capacity during provisioning, also after a leader change, and moves if the provisioner
// gives up.
func TestPodWaitsForItsProvisioner(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"), disk("b"))
		create(f, &storagev1.CSIDriver{Name: csiDriver, Spec: storagev1.CSIDriverSpec{StorageCapacity: new(true)}})
		create(f, class("fast", csiDriver, storagev1.VolumeBindingWaitForFirstConsumer))
		small, large := room("a", "2Gi"), room("b", "100Gi")
		small.StorageClassName, large.StorageClassName = "fast", "fast"
		create(f, small, large)
		create(f, claim("data", "fast", "1Gi"))
		s, stop := f.start("s")
		create(f, with(pod("p", "64"), "data"))
		f.waits("p", "b")
		f.wantExplained(s, "p", `waits for ebs.csi.aws.com to provision PersistentVolumeClaim "data"`)
		update(f, "default", "data", func(c *corev1.PersistentVolumeClaim) { delete(c.Annotations, volumehelper.AnnSelectedNode) })
		f.waits("p", "a")
		if f.claim("data").Annotations[volumehelper.AnnSelectedNode] != "a" {
			t.Fatalf("annotations %v", f.claim("data").Annotations)
		}
		rival := pod("a-rival", "1")
		rival.Spec.NodeSelector = map[string]string{"name": "a"}
		create(f, rival)
		f.wantPending("a-rival", "Insufficient cpu")
		stop()
		f.start("next")
		f.provision("data", nil)
		f.wantNode("p", "a")
		f.wantNode("a-rival", "")
	})
}

func TestWaitingPodIsDisplacedButNotDeleted(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"))
		create(f, class("fast", csiDriver, storagev1.VolumeBindingWaitForFirstConsumer))
		create(f, claim("data", "fast", "1Gi"))
		f.start("s")
		create(f, with(pod("p", "64"), "data"))
		f.waits("p", "a")
		create(f, important("urgent", "1", 10))
		f.wantNode("urgent", "a")
		f.wantPending("p", "Insufficient cpu")
		f.waits("p", "")
	})
}

func TestGangSharesAnUnboundPVC(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"))
		create(f, class("fast", csiDriver, storagev1.VolumeBindingWaitForFirstConsumer))
		create(f, claim("data", "fast", "1Gi"))
		create(f, gang(2))
		create(f, with(member(0), "data"), with(member(1), "data"))
		f.start("s")
		f.waits("p1", "a")
		f.provision("data", nil)
		f.wantNode("p0", "a")
		f.wantNode("p1", "a")
	})
}
