package attachdetach_test

import (
	"fmt"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

func TestVolumeMovesAfterUnmountAndDetach(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.mounted()
		if got := c.node("a").Status.VolumesAttached; len(got) != 1 || got[0].Name != dataID {
			c.Errorf("attached volumes %v", got)
		}
		if got := list[*storagev1.VolumeAttachment](c)[0].Name; got != "csi-f21c773c5a41ca1ba42591749b1b84bf9f541142b0dea5e29d523db320024294" {
			c.Errorf("name %s", got)
		}
		c.pod("new", "b", "data")
		c.expectEvents(`new FailedAttachVolume Waiting for detach for volume "data" Volume is already used by pod(s) old`)
		c.removePod("old")
		time.Sleep(time.Hour) // The nodes are not Ready, so Kubernetes would force a detach.
		c.expect("a")
		c.use("a")
		c.expect("a-")
		if got := c.node("a").Status.VolumesAttached; len(got) > 0 {
			c.Errorf("attached volumes during the detach: %v", got)
		}
		c.succeed()
		c.expect("b")
		c.removePod("new")
		c.expect("")
		if locks := list[*coordinationv1.Lease](c); len(locks) > 0 {
			c.Errorf("locks remain: %v", locks)
		}
	})
}

func TestOutOfServiceTaintFreesOnlyAnUnreadyNode(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.mounted()
		c.editNode("a", func(n *corev1.Node) {
			n.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeOutOfService, Effect: corev1.TaintEffectNoExecute}}
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		})
		c.removePod("old")
		c.expect("a")
		c.editNode("a", func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionUnknown })
		c.expect("a-")
	})
}

func TestDeletedNodeKeepsVolumesUntilItsPodsAreGone(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.mounted()
		c.must(nil, sdk.Delete[*corev1.Node](c.ctx, c.client, "", "a", sdk.DeleteOptions{}))
		time.Sleep(time.Minute)
		c.expect("a")
		c.removePod("old")
		c.expect("a-")
	})
}

// The pod is force deleted, so only the Node's status shows that the volume is still mounted.
func TestNodeThatRegistersAgainKeepsItsMountedVolumes(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.mounted()
		c.removePod("old")
		c.must(nil, sdk.Delete[*corev1.Node](c.ctx, c.client, "", "a", sdk.DeleteOptions{}))
		time.Sleep(30 * time.Second)
		c.expect("a")
		c.must(sdk.Create(c.ctx, c.client, &corev1.Node{Name: "a"}))
		time.Sleep(time.Minute) // The agent has not reported its volumes yet.
		c.expect("a")
		c.editNode("a", func(n *corev1.Node) { n.Annotations = c.node("b").Annotations })
		c.expect("a-")
	})
}

func TestUnreachableNodeIsNamedAndFreedByItsDeletion(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.mounted()
		c.editNode("a", func(n *corev1.Node) {
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
		})
		c.removePod("old")
		c.expect("a")
		c.pod("new", "b", "data")
		c.expectEvents(`new FailedAttachVolume Waiting for detach for volume "data" Volume is already exclusively attached to one node, ` +
			"waiting on detach before it can be attached to another node; node a is unreachable: power it off, and then add the taint node.kubernetes.io/out-of-service")
		c.must(nil, sdk.Delete[*corev1.Node](c.ctx, c.client, "", "a", sdk.DeleteOptions{}))
		time.Sleep(4 * time.Second)
		c.expect("a-")
	})
}

func TestStaleControllersAttachToOneNode(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.volume("data", driver, "data", corev1.ReadWriteOnce)
		c.volume("alias", driver, "data", corev1.ReadWriteOnce)
		c.pod("old", "a", "data")
		c.pod("new", "b", "alias")
		first, second := c.frozen(), c.frozen()
		first("a")
		second("b")
		c.expect("a")

		// This controller has seen the lock without an attachment, but the lock has been replaced since.
		c.must(new(sdk.Transaction).Delete(list[*storagev1.VolumeAttachment](c)[0]).Commit(c.ctx, c.client))
		late := c.frozen()
		c.frozen()("a")
		late("a")
		second("b")
		c.expect("a")
	})
}

func TestDetachLosesAgainstAConcurrentMount(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.volume("data", driver, "data", corev1.ReadWriteOnce)
		c.pod("old", "a", "data")
		c.frozen()("a")
		c.succeed()
		c.removePod("old")
		stale := c.frozen()
		c.use("a", dataID)
		stale("a")
		c.expect("a")
	})
}

func TestWhichVolumesAttach(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.run()
		c.volume("local", volumebinding.LocalDriver, "local", corev1.ReadWriteOnce)
		c.pod("local", "a", "local")
		c.must(sdk.Create(c.ctx, c.client, &storagev1.VolumeAttachment{Name: "foreign",
			Spec: storagev1.VolumeAttachmentSpec{NodeName: "c", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: new("shared")}}}))
		c.volume("shared", driver, "shared", corev1.ReadWriteMany)
		c.pod("one", "a", "shared")
		c.pod("two", "b", "shared")
		c.expect("a b c")
		c.must(sdk.Create(c.ctx, c.client, &storagev1.CSIDriver{Name: driver, Spec: storagev1.CSIDriverSpec{AttachRequired: new(false)}}))
		c.expect("c")

		ebs := corev1.VolumeSource{AWSElasticBlockStore: &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: "vol-1"}}
		c.podWith("inline", "a", ebs)
		c.expect("a c")
		c.podWith("rival", "b", ebs)
		c.expect("a c")
		c.removePod("inline")
		c.expect("b c")
		if a := list[*storagev1.VolumeAttachment](c)[0]; a.Spec.Attacher != "ebs.csi.aws.com" || a.Spec.Source.InlineVolumeSpec.CSI.VolumeHandle != "vol-1" {
			c.Errorf("attachment %v", a.Spec)
		}
	})
}

func TestWarningsNameTheDriver(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const failed = `p FailedAttachVolume AttachVolume.Attach failed for volume "data" : `
		c.run()
		c.volume("data", driver, "data", corev1.ReadWriteOnce)
		c.pod("p", "a", "data")
		c.expectEvents()
		time.Sleep(2 * time.Minute)
		c.use("a", dataID)
		c.expectEvents(failed + "timed out waiting for external-attacher of disk.example.com CSI driver to attach volume data")
		c.respond(storagev1.VolumeAttachmentStatus{AttachError: &storagev1.VolumeError{Message: "no free slot"}})
		c.expectEvents(failed + "CSI driver disk.example.com: no free slot")
	})
}

// BenchmarkAttach measures the time until all of a cluster's attachments are in the Nodes' status, with an
// attacher that responds immediately.
func BenchmarkAttach(b *testing.B) {
	for _, size := range []struct{ volumes, nodes int }{{1000, 10}, {1000, 100}, {4000, 400}} {
		b.Run(fmt.Sprintf("volumes=%d/nodes=%d", size.volumes, size.nodes), func(b *testing.B) {
			for range b.N {
				attachAll(b, size.volumes, size.nodes)
			}
		})
	}
}

func attachAll(b *testing.B, volumes, nodes int) {
	b.StopTimer()
	names := make([]string, nodes)
	for i := range names {
		names[i] = fmt.Sprint("n", i)
	}
	c := newCluster(b, names...)
	for i := range volumes {
		c.volume(fmt.Sprint("v", i), driver, fmt.Sprint("v", i), corev1.ReadWriteOnce)
	}
	attachments := sdk.Watch[*storagev1.VolumeAttachment](c.ctx, c.client, sdk.WatchOptions{SendInitialEvents: true})
	defer attachments.Stop()
	c.run()
	b.StartTimer()
	for i := range volumes {
		c.pod(fmt.Sprint("p", i), names[i%nodes], fmt.Sprint("v", i))
	}
	for left := volumes; left > 0; {
		events, err := attachments.Next()
		c.must(nil, err)
		for _, e := range events {
			if e.Type == sdk.Added {
				e.Object.Status.Attached = true
				c.must(sdk.UpdateStatus(c.ctx, c.client, e.Object))
				left--
			}
		}
	}
	status := sdk.Watch[*corev1.Node](c.ctx, c.client, sdk.WatchOptions{SendInitialEvents: true})
	defer status.Stop()
	for complete := map[string]bool{}; len(complete) < nodes; {
		events, err := status.Next()
		c.must(nil, err)
		for _, e := range events {
			if e.Type != sdk.Bookmark && len(e.Object.Status.VolumesAttached) == volumes/nodes {
				complete[e.Object.Name] = true
			}
		}
	}
}
