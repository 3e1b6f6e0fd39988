package scheduler_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/scheduler"
)

// oneDevice creates a node with a device, and the claim c.
func (f *fixture) oneDevice() {
	create(f, node("a", "4"))
	create(f, gpuClass())
	create(f, gpus("a", "x"))
	create(f, gpuClaim("c"))
}

func TestNewLeaderAllocatesNothingUntilItKnowsAllAllocations(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.oneDevice()
		_, stop := f.start("old")
		f.start("new")
		f.cluster.Fail(func(method string, _ any) error {
			if strings.HasSuffix(method, "/List") {
				return status.Error(codes.Unavailable, "down")
			}
			return nil
		})
		stop()
		create(f, using(pod("p", "1"), "c"), pod("plain", "1"))
		f.wantNode("plain", "a")
		time.Sleep(time.Minute)
		f.wantNode("p", "")
		f.cluster.Fail(nil)
		time.Sleep(time.Minute)
		f.wantNode("p", "a")
	})
}

// A leader that was paused, or whose request was delayed, does not know yet that it has lost the Lease.
func TestDeposedLeaderAllocatesNothing(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.oneDevice()
		f.start("old")
		var deposed atomic.Bool
		f.cluster.Fail(func(method string, _ any) error {
			if strings.HasSuffix(method, "/Transact") && deposed.CompareAndSwap(false, true) {
				update(f, "kube-system", scheduler.LeaseName, func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = new("new") })
			}
			return nil
		})
		create(f, using(pod("p", "1"), "c"))
		f.wantNode("p", "")
		if !deposed.Load() || len(f.devicesOf("c")) > 0 {
			t.Errorf("deposed: %v, devices: %v", deposed.Load(), f.devicesOf("c"))
		}
	})
}

func TestRejectedTransactionIsReported(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.oneDevice()
		s, _ := f.start("s")
		f.cluster.Fail(func(_ string, req any) error {
			if text, ok := req.(interface{ String() string }); ok && strings.Contains(text.String(), "holderIdentity") {
				return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("resourceclaims"), "c", errors.New("exceeded quota")))
			}
			return nil
		})
		create(f, using(pod("p", "1"), "c"))
		f.wantPending("p", "exceeded quota")
		f.wantExplained(s, "p", "exceeded quota")
		f.cluster.Fail(nil)
		time.Sleep(10 * time.Second)
		f.wantNode("p", "a")
	})
}

func TestPodIsRetriedAfterAnErrorOnAnotherNode(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, gpuClass())
		updating := gpus("b", "x")
		updating.Spec.Pool.ResourceSliceCount = 2
		create(f, gpus("a", "x"), updating)
		create(f, gpuClaim("c", func(r *resourcev1.ExactDeviceRequest) {
			r.AllocationMode, r.Count = resourcev1.DeviceAllocationModeAll, 0
		}))
		s, _ := f.start("s")
		create(f, using(pod("p", "1"), "c"))
		f.wantPending("p", "currently being updated")
		f.wantExplained(s, "p", "check the logs of the pool's DRA driver")
		remove[*resourcev1.ResourceSlice](f, "", "b")
		time.Sleep(10 * time.Second)
		f.wantNode("p", "a")
	})
}
