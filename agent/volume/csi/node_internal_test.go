package csi

import (
	"context"
	"errors"
	"testing"
	"time"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/sdk"
)

func zoned(zone string, limit int64) *csipb.NodeGetInfoResponse {
	return &csipb.NodeGetInfoResponse{NodeId: "id", MaxVolumesPerNode: limit, AccessibleTopology: &csipb.Topology{Segments: map[string]string{"zone": zone}}}
}

func (r *rig) wantDriver(limit int32) {
	r.t.Helper()
	node, csiNode := get[*corev1.Node](r, "", "node"), get[*storagev1.CSINode](r, "", "node")
	if node.Labels["zone"] != "a" || node.Annotations[nodeIDAnnotation] != `{"d":"id"}` || node.Annotations[attachAnnotation] != "true" {
		r.t.Errorf("the Node has %v and %v", node.Labels, node.Annotations)
	}
	if d := csiNode.Spec.Drivers; len(d) != 1 || d[0].NodeID != "id" || len(d[0].TopologyKeys) != 1 || *d[0].Allocatable.Count != limit ||
		csiNode.OwnerReferences[0].UID != node.UID || csiNode.Annotations[corev1.MigratedPluginsAnnotationKey] == "" {
		r.t.Errorf("the CSINode is %v, want the limit %d", csiNode, limit)
	}
}

func (r *rig) wantInUse(want int) {
	r.t.Helper()
	if got := get[*corev1.Node](r, "", "node").Status.VolumesInUse; len(got) != want || (want > 0 && got[0] != "kubernetes.io/csi/d^handle") {
		r.t.Errorf("volumesInUse is %q, want %d volumes", got, want)
	}
}

func TestRegistration(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		old, next, misplaced := r.newFake("d", "old"), r.newFake("d", "next"), r.newFake("other", "other")
		old.setInfo(zoned("a", 5))
		next.setInfo(zoned("a", 6))
		misplaced.setInfo(zoned("b", 0))
		r.register(old)
		wantError(t, r.Register(t.Context(), misplaced.Info), "topology value collision")
		r.wantDriver(5)

		r.stop()
		r.boot()
		r.wantDriver(5) // The entries stay while the driver registers again.
		r.register(old)
		r.register(next)
		r.Deregister(t.Context(), old.Info)
		r.wantDriver(6)

		if err := sdk.Delete[*corev1.Node](t.Context(), r.client, "", "node", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		r.create(&corev1.Node{Name: "node"})
		r.wantDriver(6)

		next.setInfo(zoned("a", 8))
		r.create(&storagev1.CSIDriver{Name: "d", Spec: storagev1.CSIDriverSpec{NodeAllocatableUpdatePeriodSeconds: new(int64(10))}})
		time.Sleep(10 * time.Second)
		r.wantDriver(8)

		r.Deregister(t.Context(), next.Info)
		if d, ids := get[*storagev1.CSINode](r, "", "node").Spec.Drivers, get[*corev1.Node](r, "", "node").Annotations[nodeIDAnnotation]; len(d) > 0 || ids != "" {
			t.Errorf("a deregistered driver leaves %v and %q", d, ids)
		}
	})
}

func TestChangedNodeIDIsRemovedFirst(t *testing.T) {
	in := &instance{nodeID: "new"}
	in.Name = "d"
	kept, all := registered{"d": in}.entries([]storagev1.CSINodeDriver{{Name: "d", NodeID: "old"}, {Name: "unknown"}})
	if len(kept) != 1 || kept[0].Name != "unknown" || len(all) != 2 || all[1].NodeID != "new" {
		t.Errorf("the steps are %v and %v", kept, all)
	}
}

// attach creates the volume's VolumeAttachment with a status.
func (r *rig) attach(status string) {
	name := "csi-" + hash("handle"+"d"+"node")
	r.create(&storagev1.VolumeAttachment{Name: name})
	patch[*storagev1.VolumeAttachment](r, "", name, "status", `{"status":`+status+`}`)
}

func TestVolumeIsInUseFromAttachmentToUnstaging(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.register(r.newFake("d", "d")) // Without a CSIDriver, volumes need an attachment.
		_, err := r.mount(podNamed("a"), disk("d"))
		wantError(t, err, "kubectl describe volumeattachment csi-")
		r.wantInUse(1)
		r.attach(`{"attached":true,"attachmentMetadata":{"device":"/dev/x"}}`)
		f.wantCalls(t, "")
		patch[*corev1.Node](r, "", "node", "status", `{"status":{"volumesAttached":[{"name":"kubernetes.io/csi/d^handle"}]}}`)
		f.wantCalls(t, "Stage Publish")
		if last[*csipb.NodeStageVolumeRequest](f, "Stage").GetPublishContext()["device"] != "/dev/x" ||
			last[*csipb.NodePublishVolumeRequest](f, "Publish").GetPublishContext()["device"] != "/dev/x" {
			t.Error("the publish context is missing")
		}
		f.fail("Unstage", status.Error(codes.Internal, "busy"))
		r.release("a")
		r.stop()
		r.boot()
		r.wantInUse(1)
		f.on("Unstage", func(context.Context) error { return nil })
		r.register(f)
		r.wantInUse(0)
		r.wantNoRecords()
	})
}

func TestDriverStopsRequiringAttachment(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.register(r.newFake("d", "d"))
		_, err := r.mount(podNamed("a"), disk("d"))
		wantError(t, err, "not attached")
		r.create(&storagev1.CSIDriver{Name: "d", Spec: storagev1.CSIDriverSpec{AttachRequired: new(false)}})
		f.wantCalls(t, "Stage Publish")
		r.wantInUse(0)
	})
}

func TestMountKeepsAnAttachmentThatIsNoLongerRequired(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.register(r.newFake("d", "d"))
		f.fail("Stage", status.Error(codes.InvalidArgument, "no device"))
		_, err := r.mount(podNamed("a"), disk("d"))
		wantError(t, err, "not attached")
		r.create(&storagev1.CSIDriver{Name: "d", Spec: storagev1.CSIDriverSpec{AttachRequired: new(false)}})
		f.wantCalls(t, "Stage")
		r.wantInUse(1)
		f.fail("Stage", nil)
		r.attach(`{"attached":true,"attachmentMetadata":{"device":"sdb"}}`)
		patch[*corev1.Node](r, "", "node", "status", `{"status":{"volumesAttached":[{"name":"kubernetes.io/csi/d^handle"}]}}`)
		f.wantCalls(t, "Stage Publish")
		if got := last[*csipb.NodeStageVolumeRequest](f, "Stage").GetPublishContext(); got["device"] != "sdb" {
			t.Errorf("the volume was staged with the context %v", got)
		}
		r.wantInUse(0)
	})
}

func TestExhaustedAttachmentsRejectThePod(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.installDriver("d", storagev1.CSIDriverSpec{AttachRequired: new(true), NodeAllocatableUpdatePeriodSeconds: new(int64(3600))})
		r.attach(`{"attachError":{"message":"full","errorCode":8}}`)
		f.setInfo(&csipb.NodeGetInfoResponse{NodeId: "id", MaxVolumesPerNode: 1})
		if _, err := r.mount(podNamed("a"), disk("d")); !errors.Is(err, errNotAttached) {
			t.Errorf("at first, the error is %v", err)
		}
		time.Sleep(attachLimitWait)
		if _, err := r.mount(podNamed("a"), disk("d")); !errors.Is(err, driver.ErrAttachLimit) {
			t.Errorf("later, the error is %v", err)
		}
		if d := get[*storagev1.CSINode](r, "", "node").Spec.Drivers[0]; d.Allocatable == nil {
			t.Error("the limit was not updated")
		}
		r.release("a")
		r.wantInUse(0)
	})
}

func TestShutdownReportsOnlyUnstagedVolumes(t *testing.T) {
	for inUse, unstage := range []error{nil, status.Error(codes.Internal, "busy")} {
		inRig(t, func(t *testing.T, r *rig) {
			r.register(r.newFake("d", "d")).fail("Unstage", unstage)
			r.attach(`{"attached":true}`)
			patch[*corev1.Node](r, "", "node", "status", `{"status":{"volumesAttached":[{"name":"kubernetes.io/csi/d^handle"}]}}`)
			must(r.mount(podNamed("a"), disk("d")))
			r.stop()
			r.Halt(t.Context(), []string{"a"})
			r.ReportHalted(t.Context(), func() (*sdk.Client, error) { return r.server.Client(t), nil })
			r.wantInUse(inUse)
		})
	}
}
