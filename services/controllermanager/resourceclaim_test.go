package controllermanager_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// devicePod creates a pod on the node "gpu". The pod tolerates that the node has no agent.
func (w *world) devicePod(name string, claim corev1.PodResourceClaim) *corev1.Pod {
	if len(list[*corev1.Node](w)) == 0 {
		create(w, &corev1.Node{Name: "gpu"})
	}
	claim.Name = "gpu"
	return create(w, &corev1.Pod{Namespace: "default", Name: name, Spec: corev1.PodSpec{
		NodeName: "gpu", ResourceClaims: []corev1.PodResourceClaim{claim}, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}}})
}

// allocate allocates the device that has the claim's name.
func (w *world) allocate(name string, tolerations ...resourcev1.DeviceToleration) {
	claim := get[*resourcev1.ResourceClaim](w, name)
	claim.ResourceVersion, claim.Finalizers = "", []string{resourcev1.Finalizer}
	claim.Status.Allocation = &resourcev1.AllocationResult{Devices: resourcev1.DeviceAllocationResult{
		Results: []resourcev1.DeviceRequestAllocationResult{{Driver: "d", Pool: "p", Device: name, Tolerations: tolerations}}}}
	if _, err := new(sdk.Transaction).Update(claim).UpdateStatus(claim).Commit(w.ctx, w.client); err != nil {
		w.t.Fatal(err)
	}
}

// allocatedPod creates a pod, an allocated claim and a device of one name.
func (w *world) allocatedPod(name string, tolerations ...resourcev1.DeviceToleration) {
	create(w, &resourcev1.ResourceClaim{Namespace: "default", Name: name})
	w.allocate(name, tolerations...)
	w.devicePod(name, corev1.PodResourceClaim{ResourceClaimName: &name})
	w.within(5*time.Second, "a reservation", w.reserved(name, 1))
}

func (w *world) reserved(claim string, pods int) func() bool {
	return func() bool { return len(get[*resourcev1.ResourceClaim](w, claim).Status.ReservedFor) == pods }
}

func (w *world) finishPod(name string) {
	pod := get[*corev1.Pod](w, name)
	pod.ResourceVersion, pod.Status.Phase = "", corev1.PodSucceeded
	if _, err := sdk.UpdateStatus(w.ctx, w.client, pod); err != nil {
		w.t.Fatal(err)
	}
}

func TestGeneratedResourceClaimLivesAsLongAsItsPodRuns(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.devicePod("p", corev1.PodResourceClaim{ResourceClaimTemplateName: new("t")})
		w.within(5*time.Second, "the event", w.told("p", "FailedResourceClaimCreation", `PodResourceClaim gpu: resource claim template "t"`))
		create(w, &resourcev1.ResourceClaimTemplate{Namespace: "default", Name: "t",
			Spec: resourcev1.ResourceClaimTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"a": "b"}}}})
		generated := func() string {
			time.Sleep(time.Second)
			claims, statuses := list[*resourcev1.ResourceClaim](w), get[*corev1.Pod](w, "p").Status.ResourceClaimStatuses
			if len(claims) != 1 || len(statuses) != 1 || *statuses[0].ResourceClaimName != claims[0].Name ||
				!strings.HasPrefix(claims[0].Name, "p-gpu-") || claims[0].Labels["a"] != "b" {
				t.Fatalf("claims %v, statuses %v", claims, statuses)
			}
			return claims[0].Name
		}
		remove[*resourcev1.ResourceClaim](w, "default", generated())
		name := generated()
		w.allocate(name)
		w.within(5*time.Second, "a reservation", w.reserved(name, 1))
		w.finishPod("p")
		time.Sleep(time.Second)
		if len(list[*resourcev1.ResourceClaim](w)) > 0 {
			t.Error("the finished pod has a claim")
		}
	})
}

func TestSharedResourceClaimIsDeallocatedAfterItsLastPod(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.allocatedPod("one")
		w.devicePod("two", corev1.PodResourceClaim{ResourceClaimName: new("one")})
		w.within(5*time.Second, "two reservations", w.reserved("one", 2))
		w.finishPod("one")
		w.within(5*time.Second, "one reservation", w.reserved("one", 1))
		remove[*corev1.Pod](w, "default", "two")
		time.Sleep(time.Second)
		if get[*resourcev1.ResourceClaim](w, "one").Status.Allocation == nil {
			t.Fatal("the claim of a terminating pod was deallocated")
		}
		w.finishPod("two")
		w.within(5*time.Second, "no reservation", w.reserved("one", 0))
		if claim := get[*resourcev1.ResourceClaim](w, "one"); claim.Status.Allocation != nil || len(claim.Finalizers) > 0 {
			t.Errorf("claim %v", claim)
		}

		w.allocate("one")
		time.Sleep(time.Second)
		if get[*resourcev1.ResourceClaim](w, "one").Status.Allocation == nil {
			t.Fatal("a claim that was allocated in advance was deallocated")
		}
		remove[*resourcev1.ResourceClaim](w, "default", "one")
		w.within(5*time.Second, "the claim deleted", func() bool { return len(list[*resourcev1.ResourceClaim](w)) == 0 })
	})
}

func (w *world) evictedFromDevice(name string) bool {
	pod := get[*corev1.Pod](w, name)
	c := podstate.Condition(pod, corev1.DisruptionTarget)
	return pod.DeletionTimestamp != nil && c != nil && c.Reason == "DeletionByDeviceTaintManager"
}

func tolerateDevice(seconds *int64) resourcev1.DeviceToleration {
	return resourcev1.DeviceToleration{Operator: resourcev1.DeviceTolerationOpExists, Effect: resourcev1.DeviceTaintEffectNoExecute, TolerationSeconds: seconds}
}

func TestResourceSliceTaintsEvictPods(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.allocatedPod("healthy")
		w.allocatedPod("intolerant")
		w.allocatedPod("patient", tolerateDevice(new(int64(30))))
		taints := []resourcev1.DeviceTaint{{Key: "broken", Effect: resourcev1.DeviceTaintEffectNoExecute, TimeAdded: new(metav1.Now())}}
		publish := func(name string, generation int64, devices ...resourcev1.Device) {
			create(w, &resourcev1.ResourceSlice{Name: name,
				Spec: resourcev1.ResourceSliceSpec{Driver: "d", Pool: resourcev1.ResourcePool{Name: "p", Generation: generation}, Devices: devices}})
		}
		publish("old", 1, resourcev1.Device{Name: "healthy"}, resourcev1.Device{Name: "intolerant", Taints: taints}, resourcev1.Device{Name: "patient", Taints: taints})
		time.Sleep(time.Second)
		publish("new", 2)
		w.within(5*time.Second, "the event", w.told("patient", "DeviceTaintManagerEviction", "Cancelling deletion"))
		time.Sleep(time.Minute)
		if w.evictedFromDevice("healthy") || !w.evictedFromDevice("intolerant") || w.evictedFromDevice("patient") {
			t.Errorf("pods %v", list[*corev1.Pod](w))
		}
	})
}

func TestDeviceTaintRuleReportsItsEvictions(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.allocatedPod("intolerant")
		w.allocatedPod("patient", tolerateDevice(new(int64(30))), tolerateDevice(new(int64(300))))
		w.allocatedPod("tolerant", tolerateDevice(nil))
		create(w, &resourcev1.DeviceTaintRule{Name: "r", Spec: resourcev1.DeviceTaintRuleSpec{
			DeviceSelector: &resourcev1.DeviceTaintSelector{Driver: new("d")},
			Taint:          resourcev1.DeviceTaint{Key: "k", Effect: resourcev1.DeviceTaintEffectNone, TimeAdded: new(metav1.Now())}}})
		expect := func(after time.Duration, want string) *resourcev1.DeviceTaintRule {
			t.Helper()
			time.Sleep(after)
			rule := list[*resourcev1.DeviceTaintRule](w)[0]
			if c := rule.Status.Conditions; len(c) != 1 || !strings.HasPrefix(string(c[0].Status)+" "+c[0].Message, want) {
				t.Fatalf("conditions %v, want %s", c, want)
			}
			return rule
		}
		rule := expect(time.Second, "False 0 published devices selected. 3 allocated devices selected. 2 pods would be evicted in 1 namespace if")
		rule.Spec.Taint.Effect = resourcev1.DeviceTaintEffectNoExecute
		if _, err := sdk.Update(w.ctx, w.client, rule); err != nil {
			t.Fatal(err)
		}
		expect(20*time.Second, "True 1 pod needs to be evicted in 1 namespace. 1 pod evicted since starting the controller.")
		expect(30*time.Second, "False 2 pods evicted since starting the controller.")
		if !w.evictedFromDevice("patient") || w.evictedFromDevice("tolerant") {
			t.Errorf("pods %v", list[*corev1.Pod](w))
		}
	})
}
