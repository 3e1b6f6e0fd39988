package csi

import (
	"fmt"
	"testing"
	"time"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
)

// expandable creates a PVC of 1 byte, and its driver.
func (r *rig) expandable() *fake {
	r.create(&corev1.PersistentVolume{Name: "pv"}, &corev1.PersistentVolumeClaim{
		Namespace: "default", Name: "claim", Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"},
	})
	r.patchClaim("status", `{"capacity":{"storage":"1"}}`)
	return r.installDriver("d", storagev1.CSIDriverSpec{}, csipb.NodeServiceCapability_RPC_EXPAND_VOLUME)
}

func (r *rig) patchClaim(field, value string) {
	subresource := map[string]string{"status": "status"}[field]
	patch[*corev1.PersistentVolumeClaim](r, "default", "claim", subresource, fmt.Sprintf(`{%q:%s}`, field, value))
}

// resize does what a user and the resizer do.
func (r *rig) resize(size int) {
	r.patchClaim("spec", fmt.Sprintf(`{"resources":{"requests":{"storage":"%d"}}}`, size))
	r.patchClaim("status", fmt.Sprintf(`{"allocatedResources":{"storage":"%d"},"allocatedResourceStatuses":{"storage":"NodeResizePending"},
		"conditions":[{"type":"Unused"},{"type":"FileSystemResizePending"}]}`, size))
}

func (r *rig) wantClaim(want string) {
	r.t.Helper()
	s := get[*corev1.PersistentVolumeClaim](r, "default", "claim").Status
	got := fmt.Sprint(s.Capacity.Storage(), " ", s.AllocatedResourceStatuses[corev1.ResourceStorage])
	for _, c := range s.Conditions {
		got += "," + string(c.Type)
	}
	if got != want {
		r.t.Errorf("the PVC has %q, want %q", got, want)
	}
}

func TestExpansionRecoversFromFailure(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.expandable()
		must(r.mount(podNamed("a"), disk("d")))
		f.fail("Expand", status.Error(codes.PermissionDenied, "too large"))
		r.resize(9)
		time.Sleep(refreshInterval)
		r.wantClaim("1 NodeResizeInProgress,Unused,FileSystemResizePending,NodeResizeError")
		r.wantEvent("a VolumeResizeFailed", "too large")

		r.patchClaim("spec", `{"resources":{"requests":{"storage":"5"}}}`)
		time.Sleep(lastRetry)
		r.wantClaim("1 NodeResizeInfeasible,Unused,FileSystemResizePending,NodeResizeError")
		f.wantCalls(t, "Stage Publish Expand")
		time.Sleep(2 * refreshInterval)
		f.wantCalls(t, "")

		f.on("Expand", nil)
		r.resize(5)
		time.Sleep(refreshInterval)
		r.wantClaim("5 ,Unused")
		r.wantEvent("claim FileSystemResizeSuccessful", "")
		if request := last[*csipb.NodeExpandVolumeRequest](f, "Expand"); request.GetCapacityRange().GetRequiredBytes() != 5 || request.GetStagingTargetPath() == "" {
			t.Errorf("unexpected request %v", request)
		}
	})
}

func TestOfflineExpansionPrecedesThePod(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.expandable()
		must(r.mount(podNamed("a"), disk("d")))
		f.fail("Expand", status.Error(codes.FailedPrecondition, "in use"))
		r.resize(2)
		time.Sleep(refreshInterval)
		f.wantCalls(t, "Stage Publish Expand")
		f.on("Expand", nil)
		time.Sleep(2 * refreshInterval)
		r.release("a")
		must(r.mount(podNamed("b"), disk("d")))
		f.wantCalls(t, "Unpublish Unstage Stage Publish Expand")
		r.wantClaim("2 ,Unused")
	})
}

func TestExpansionWithoutAllocatedResourceStatus(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := r.expandable()
		patch[*corev1.PersistentVolume](r, "", "pv", "", `{"spec":{"capacity":{"storage":"3"}}}`) // by an older resizer
		must(r.mount(podNamed("a"), disk("d")))
		f.wantCalls(t, "Stage Publish Expand")
		r.wantClaim("3 ")

		r.patchClaim("spec", `{"accessModes":["ReadWriteMany"]}`)
		r.patchClaim("status", `{"capacity":{"storage":"4"},"allocatedResources":{"storage":"4"}}`) // by another node
		time.Sleep(refreshInterval)
		f.wantCalls(t, "Expand")
		time.Sleep(refreshInterval)
		f.wantCalls(t, "")
	})
}
