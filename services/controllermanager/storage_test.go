package controllermanager_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

func claimFor(name, class, size string) *corev1.PersistentVolumeClaim {
	c := &corev1.PersistentVolumeClaim{
		Namespace: "default", Name: name, Finalizers: []string{volumebinding.ClaimProtection},
		Spec: corev1.PersistentVolumeClaimSpec{AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}}},
	}
	if class != "-" {
		c.Spec.StorageClassName = &class
	}
	return c
}

func volumeOf(name, class, size string, policy corev1.PersistentVolumeReclaimPolicy) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{
		Name: name, Finalizers: []string{volumebinding.VolumeProtection},
		Spec: corev1.PersistentVolumeSpec{AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: class,
			Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}, PersistentVolumeReclaimPolicy: policy,
			PersistentVolumeSource: corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{Server: "nas", Path: "/" + name}}},
	}
}

func localClass(name string, mode storagev1.VolumeBindingMode, policy corev1.PersistentVolumeReclaimPolicy) *storagev1.StorageClass {
	return &storagev1.StorageClass{Name: name, Provisioner: volumebinding.LocalProvisioner,
		VolumeBindingMode: &mode, ReclaimPolicy: &policy, AllowVolumeExpansion: new(true)}
}

// volume reads one; nil if it is gone.
func (w *world) volume(name string) *corev1.PersistentVolume {
	for _, v := range list[*corev1.PersistentVolume](w) {
		if v.Name == name {
			return v
		}
	}
	return nil
}

func (w *world) bound(name string) func() bool {
	return func() bool {
		c := get[*corev1.PersistentVolumeClaim](w, name)
		v := w.volume(c.Spec.VolumeName)
		return volumebinding.Bound(c) && v != nil && v.Status.Phase == corev1.VolumeBound && v.Spec.ClaimRef.UID == c.UID
	}
}

// disk adds the node n1 with room for volumes.
func (w *world) disk(size string) {
	w.t.Helper()
	w.node(1)
	topology := map[string]string{corev1.LabelHostname: "n1"}
	change(w, "n1", func(n *corev1.Node) { n.Labels = topology })
	create(w, &storagev1.CSIStorageCapacity{
		Namespace: "kube-system", Name: "n1", Annotations: map[string]string{volumebinding.AnnotationPromised: "0"},
		StorageClassName: volumebinding.LocalClass, Capacity: new(resource.MustParse(size)), NodeTopology: &metav1.LabelSelector{MatchLabels: topology}})
}

// told says whether an event of the claim or volume has the text.
func (w *world) told(name, reason, text string) func() bool {
	return func() bool {
		return slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool {
			return e.InvolvedObject.Name == name && e.Reason == reason && strings.Contains(e.Message, text)
		})
	}
}

func remove[T sdk.Object](w *world, namespace, name string) {
	w.t.Helper()
	if err := sdk.Delete[T](w.ctx, w.client, namespace, name, sdk.DeleteOptions{}); err != nil {
		w.t.Fatal(err)
	}
}

// A claim without a class gets the smallest volume that fits; the volume is kept while it
// has it, and after it when its policy says so.
func TestStaticVolumesAreBoundAndRetained(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		create(w, claimFor("data", "", "2Gi"))
		w.within(5*time.Second, "a reason", w.told("data", "FailedBinding", "no persistent volumes available for this claim and no storage class is set"))
		create(w, volumeOf("small", "", "1Gi", corev1.PersistentVolumeReclaimRetain))
		create(w, volumeOf("large", "", "9Gi", corev1.PersistentVolumeReclaimRetain))
		w.within(5*time.Second, "the claim bound", w.bound("data"))
		if got := get[*corev1.PersistentVolumeClaim](w, "data").Spec.VolumeName; got != "large" {
			t.Errorf("bound to %s", got)
		}
		create(w, claimFor("named", "", "1Gi"))
		w.within(5*time.Second, "the small one bound", w.bound("named"))

		remove[*corev1.PersistentVolume](w, "", "large")
		time.Sleep(time.Minute)
		if v := w.volume("large"); v == nil || v.Status.Phase != corev1.VolumeBound {
			t.Errorf("a volume in use went: %+v", v)
		}
		remove[*corev1.PersistentVolumeClaim](w, "default", "data")
		w.within(5*time.Second, "the volume gone after its claim", func() bool { return w.volume("large") == nil })
		remove[*corev1.PersistentVolumeClaim](w, "default", "named")
		w.within(5*time.Second, "the other one released", func() bool { return w.volume("small").Status.Phase == corev1.VolumeReleased })
		create(w, claimFor("named", "", "1Gi"))
		time.Sleep(time.Minute)
		if c := get[*corev1.PersistentVolumeClaim](w, "named"); c.Spec.VolumeName != "" {
			t.Errorf("another's data was given to a new claim of the same name: %+v", c.Spec)
		}
	})
}

// A volume that is kept for a claim is found though the claim has got the default class.
func TestVolumesWithoutClassAreKeptForClaimsWithOne(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		create(w, localClass("local", storagev1.VolumeBindingWaitForFirstConsumer, corev1.PersistentVolumeReclaimDelete))
		v := volumeOf("mine", "", "1Gi", corev1.PersistentVolumeReclaimRetain)
		v.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "default", Name: "data"}
		create(w, v)
		create(w, claimFor("data", "local", "1Gi"))
		w.within(5*time.Second, "the claim bound", w.bound("data"))
	})
}

// A claim stays while a pod on a node uses it, and takes a volume of policy Delete with it.
func TestClaimsInUseStay(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.disk("50Gi")
		create(w, localClass("now", storagev1.VolumeBindingImmediate, corev1.PersistentVolumeReclaimDelete))
		create(w, claimFor("data", "now", "1Gi"))
		w.within(30*time.Second, "a volume made at once", w.bound("data"))
		name := get[*corev1.PersistentVolumeClaim](w, "data").Spec.VolumeName
		pod := &corev1.Pod{Namespace: "default", Name: "p", Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "c", Image: "v1"}},
			Volumes:    []corev1.Volume{{Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}}
		create(w, pod)
		w.within(10*time.Second, "the pod on its node", func() bool { return get[*corev1.Pod](w, "p").Spec.NodeName != "" })
		remove[*corev1.PersistentVolumeClaim](w, "default", "data")
		time.Sleep(time.Minute)
		if !w.bound("data")() {
			t.Error("the claim went while a pod uses it")
		}
		remove[*corev1.Pod](w, "default", "p")
		w.within(time.Minute, "claim gone, and volume ending", func() bool {
			v := w.volume(name)
			return len(list[*corev1.PersistentVolumeClaim](w)) == 0 && v.DeletionTimestamp != nil &&
				slices.Equal(v.Finalizers, []string{volumebinding.LocalData}) // the node's part
		})
		remove[*corev1.Node](w, "", "n1")
		w.within(time.Minute, "the volume gone, since its node is", func() bool { return w.volume(name) == nil })
	})
}

// A volume that is deleted while a claim has it stays until that is gone, too.
func TestVolumeInUseStays(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		create(w, volumeOf("v", "", "1Gi", corev1.PersistentVolumeReclaimRetain))
		create(w, claimFor("data", "", "1Gi"))
		w.within(30*time.Second, "claim and volume bound", w.bound("data"))
		remove[*corev1.PersistentVolume](w, "", "v")
		time.Sleep(time.Minute)
		if !w.bound("data")() {
			t.Error("the volume went while a claim has it")
		}
		remove[*corev1.PersistentVolumeClaim](w, "default", "data")
		w.within(10*time.Second, "the volume gone with its claim", func() bool { return w.volume("v") == nil })
	})
}

// What waits for its first pod says so, and takes the default class when there is one.
func TestClaimsWithoutClassTakeTheDefaultLater(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		create(w, claimFor("data", "-", "1Gi"))
		w.within(5*time.Second, "a reason", w.told("data", "FailedBinding", "no storage class is set"))
		class := localClass("local", storagev1.VolumeBindingWaitForFirstConsumer, corev1.PersistentVolumeReclaimDelete)
		class.Annotations = map[string]string{"storageclass.kubernetes.io/is-default-class": "true"}
		create(w, class)
		w.within(5*time.Second, "a reason", w.told("data", "WaitForFirstConsumer", "waiting for first consumer to be created before binding"))
		if c := get[*corev1.PersistentVolumeClaim](w, "data"); ptr.Deref(c.Spec.StorageClassName, "") != "local" {
			t.Errorf("class %v", c.Spec.StorageClassName)
		}
	})
}

// Claims that come at once share the room of a disk.
func TestCapacityIsAllocatedOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.disk("5Gi")
		create(w, localClass("now", storagev1.VolumeBindingImmediate, corev1.PersistentVolumeReclaimDelete))
		for i := range 8 {
			create(w, claimFor(fmt.Sprintf("c%d", i), "now", "1Gi"))
		}
		time.Sleep(time.Minute)
		if volumes := list[*corev1.PersistentVolume](w); len(volumes) != 5 {
			t.Errorf("a disk of 5 GiB has %d volumes of 1 GiB", len(volumes))
		}
	})
}

// A claim that asks for more gets a larger volume if the node has the room; the node does
// the rest.
func TestVolumesGrow(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.disk("5Gi")
		create(w, localClass("now", storagev1.VolumeBindingImmediate, corev1.PersistentVolumeReclaimDelete))
		create(w, claimFor("data", "now", "1Gi"))
		w.within(30*time.Second, "a volume", w.bound("data"))
		ask := func(size string) {
			change(w, "data", func(c *corev1.PersistentVolumeClaim) {
				c.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse(size)
			})
		}
		ask("6Gi")
		w.within(5*time.Second, "a refusal", w.told("data", "VolumeResizeFailed", "node n1 has 4Gi of free storage, but the expansion requires 5Gi"))
		ask("5Gi")
		w.within(5*time.Second, "a larger volume", func() bool {
			c := get[*corev1.PersistentVolumeClaim](w, "data")
			return volumebinding.Size(w.volume(c.Spec.VolumeName).Spec.Capacity) == 5<<30 && volumebinding.Size(c.Status.Capacity) == 1<<30 &&
				c.Status.AllocatedResourceStatuses[corev1.ResourceStorage] == corev1.PersistentVolumeClaimNodeResizePending
		})
		create(w, claimFor("more", "now", "1Gi"))
		w.within(5*time.Second, "no room for another one", w.told("more", "ProvisioningFailed", "no node has enough free storage; the maximum is 0 on n1"))
	})
}

// A pod's own claims are made for it; one of the name that is not its own is refused.
func TestEphemeralVolumes(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		create(w, claimFor("p-theirs", "-", "1Gi"))
		volume := func(name string) corev1.Volume {
			return corev1.Volume{Name: name, Ephemeral: &corev1.EphemeralVolumeSource{
				VolumeClaimTemplate: &corev1.PersistentVolumeClaimTemplate{Labels: map[string]string{"a": "b"}, Spec: claimFor("", "-", "1Gi").Spec}}}
		}
		create(w, &corev1.Pod{Namespace: "default", Name: "p",
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "v1"}}, Volumes: []corev1.Volume{volume("own"), volume("theirs")}}})
		w.within(5*time.Second, "the refusal", w.told("p", "FailedBinding", "ephemeral volume theirs: PVC default/p-theirs was not created for pod default/p"))
		own := get[*corev1.PersistentVolumeClaim](w, "p-own")
		if own.Labels["a"] != "b" || !metav1.IsControlledBy(own, get[*corev1.Pod](w, "p")) {
			t.Errorf("claim %+v", own.ObjectMeta)
		}
		remove[*corev1.Pod](w, "default", "p")
		w.within(time.Minute, "the claim gone with the pod", func() bool { return len(list[*corev1.PersistentVolumeClaim](w)) == 1 })
	})
}

// Leaders that are lost in the middle leave no claim with two volumes, or with none.
func TestClaimsOutliveTheirController(t *testing.T) {
	inWorld(t, func(w *world) {
		const claims = 40
		first, stop := w.manage("a")
		w.within(5*time.Second, "a leader", first.Leading)
		w.disk("50Gi")
		create(w, localClass("now", storagev1.VolumeBindingImmediate, corev1.PersistentVolumeReclaimDelete))
		for i := range claims {
			create(w, claimFor(fmt.Sprint("local", i), "now", "1Gi"))
			create(w, volumeOf(fmt.Sprint("static", i), "", "1Gi", corev1.PersistentVolumeReclaimRetain))
			create(w, claimFor(fmt.Sprint("static", i), "", "1Gi"))
			if i%15 == 7 {
				next := stop
				_, stop = w.manage(fmt.Sprint("b", i))
				next()
			}
		}
		defer func() { stop() }()
		w.within(time.Minute, "all claims bound", func() bool {
			return !slices.ContainsFunc(list[*corev1.PersistentVolumeClaim](w), func(c *corev1.PersistentVolumeClaim) bool { return !w.bound(c.Name)() })
		})
		if n := len(list[*corev1.PersistentVolume](w)); n != 2*claims {
			t.Errorf("%d volumes for %d claims", n, 2*claims)
		}
	})
}
