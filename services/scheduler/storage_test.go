package scheduler_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// disk is a node with a host name, by which its volumes are found.
func disk(name string) *corev1.Node {
	n := node(name, "64")
	n.Labels[corev1.LabelHostname] = name
	return n
}

// room is what a node reports of its disk.
func room(node, size string) *storagev1.CSIStorageCapacity {
	return &storagev1.CSIStorageCapacity{
		Namespace: "kube-system", Name: "local-" + node, Annotations: map[string]string{volumebinding.AnnotationPromised: "0"},
		StorageClassName: volumebinding.LocalClass, Capacity: new(resource.MustParse(size)),
		NodeTopology: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: node}},
	}
}

func class(name, provisioner string, mode storagev1.VolumeBindingMode) *storagev1.StorageClass {
	return &storagev1.StorageClass{Name: name, Provisioner: provisioner, VolumeBindingMode: &mode}
}

func local() *storagev1.StorageClass {
	return class(volumebinding.LocalClass, volumebinding.LocalProvisioner, storagev1.VolumeBindingWaitForFirstConsumer)
}

func claim(name, class, size string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		Namespace: "default", Name: name,
		Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}}},
	}
}

// with makes a pod use claims.
func with(p *corev1.Pod, claims ...string) *corev1.Pod {
	for _, name := range claims {
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: name,
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}})
	}
	return p
}

func (f *fixture) claim(name string) *corev1.PersistentVolumeClaim {
	f.Helper()
	c, err := sdk.Get[*corev1.PersistentVolumeClaim](f.Context(), f.client, "default", name)
	if err != nil {
		f.Fatal(err)
	}
	return c
}

func (f *fixture) volumes() []*corev1.PersistentVolume {
	f.Helper()
	page, err := sdk.List[*corev1.PersistentVolume](f.Context(), f.client, sdk.ListOptions{})
	if err != nil {
		f.Fatal(err)
	}
	return page.Items
}

// A pod waits for its claim to be there, and to be bound.
func TestClaimsAreWaitedFor(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n", "4"))
		f.start("a")
		create(f, with(pod("p", "1"), "data"))
		expect := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			if got := condition(f.pod("p")); got != want {
				t.Errorf("condition %q, want %q", got, want)
			}
		}
		expect(`False Unschedulable: 0/1 nodes are available: persistentvolumeclaim "data" not found.`)
		create(f, claim("data", "", "1Gi"))
		expect("False Unschedulable: 0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims.")
		create(f, &corev1.PersistentVolume{Name: "v"})
		bound, _ := volumebinding.Bind(f.claim("data"), &corev1.PersistentVolume{Name: "v"})
		bound, err := sdk.Update(f.Context(), f.client, bound)
		if err != nil {
			t.Fatal(err)
		}
		bound.Status.Phase = corev1.ClaimBound
		if _, err = sdk.UpdateStatus(f.Context(), f.client, bound); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if got := f.pod("p").Spec.NodeName; got != "n" {
			t.Errorf("on node %q, want n", got)
		}
	})
}

// A claim of the default class gets a volume on the disk of the node that its pod goes to,
// and all three are bound at once.
func TestLocalVolumesAreCreatedWithTheBinding(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"), disk("b"))
		create(f, room("a", "1Gi"), room("b", "10Gi"))
		create(f, local())
		create(f, claim("data", "local", "5Gi"))
		f.start("s")
		create(f, with(pod("p", "1"), "data"))
		time.Sleep(time.Second)
		if got := f.pod("p").Spec.NodeName; got != "b" {
			t.Fatalf("on node %q, want b, which has the room: %s", got, condition(f.pod("p")))
		}
		c, all := f.claim("data"), f.volumes()
		if len(all) != 1 {
			t.Fatalf("%d volumes", len(all))
		}
		v := all[0]
		if v.Name != "pvc-"+string(c.UID) || volumebinding.LocalHost(v) != "b" || v.Status.Phase != corev1.VolumeBound || v.Spec.ClaimRef.UID != c.UID {
			t.Errorf("volume %+v", v)
		}
		if !volumebinding.Bound(c) || c.Spec.VolumeName != v.Name || !c.Status.Capacity.Storage().Equal(resource.MustParse("5Gi")) {
			t.Errorf("claim %+v", c)
		}
	})
}

// A volume that its user keeps for a claim has the data that the pod is to find: no new one is
// made, though the claim got the default class and the volume has none.
func TestExistingVolumesComeFirst(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"))
		create(f, room("a", "10Gi"))
		create(f, local())
		create(f, &corev1.PersistentVolume{Name: "mine", Spec: corev1.PersistentVolumeSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			ClaimRef: &corev1.ObjectReference{Namespace: "default", Name: "data"}}})
		create(f, claim("data", "local", "1Gi"))
		f.start("s")
		create(f, with(pod("p", "1"), "data"))
		time.Sleep(time.Second)
		if got := f.claim("data").Spec.VolumeName; got != "mine" || f.pod("p").Spec.NodeName != "a" {
			t.Errorf("the claim has volume %q, the pod %s", got, condition(f.pod("p")))
		}
	})
}

// What pods of one batch are given is not given twice: neither a volume nor the room of a
// disk.
func TestNothingIsGivenTwice(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"))
		create(f, room("a", "10Gi"))
		create(f, local(), class("static", "kubernetes.io/no-provisioner", storagev1.VolumeBindingWaitForFirstConsumer))
		for i, size := range []string{"3Gi", "1Gi", "2Gi"} {
			v := &corev1.PersistentVolume{Name: fmt.Sprint("v", i), Spec: corev1.PersistentVolumeSpec{
				StorageClassName: "static", AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}}}
			create(f, v)
			v, _ = sdk.Get[*corev1.PersistentVolume](f.Context(), f.client, "", v.Name)
			v.Status.Phase = corev1.VolumeAvailable
			if _, err := sdk.UpdateStatus(f.Context(), f.client, v); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 5 {
			create(f, claim(fmt.Sprint("local", i), "local", "4Gi"), claim(fmt.Sprint("static", i), "static", "1Gi"))
			create(f, with(pod(fmt.Sprint("l", i), "1"), fmt.Sprint("local", i)), with(pod(fmt.Sprint("s", i), "1"), fmt.Sprint("static", i)))
		}
		f.start("s")
		time.Sleep(time.Minute)
		full, none, claims := 0, 0, map[string]bool{}
		for i := range 5 {
			switch condition(f.pod(fmt.Sprint("l", i))) {
			case "False Unschedulable: 0/1 nodes are available: 1 node(s) did not have enough free storage.":
				full++
			}
			switch condition(f.pod(fmt.Sprint("s", i))) {
			case "False Unschedulable: 0/1 nodes are available: 1 node(s) didn't find available persistent volumes to bind.":
				none++
			}
		}
		for _, v := range f.volumes() {
			claims[v.Spec.ClaimRef.Name] = true
		}
		if full != 3 || none != 2 || len(claims) != 5 {
			t.Errorf("%d pods found the disk full, want 3; %d found no volume, want 2; %d claims have one", full, none, len(claims))
		}
	})
}

// A claim for one pod alone is for one pod alone; the next one comes when that is gone.
func TestReadWriteOncePod(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"), disk("b"))
		create(f, room("a", "10Gi"), room("b", "10Gi"))
		create(f, local())
		c := claim("data", "local", "1Gi")
		c.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOncePod}
		create(f, c)
		f.start("s")
		create(f, with(pod("p", "1"), "data"), with(pod("q", "1"), "data"))
		time.Sleep(time.Second)
		names := []string{"p", "q"}
		slices.SortFunc(names, func(a, b string) int { return -len(f.pod(a).Spec.NodeName) + len(f.pod(b).Spec.NodeName) })
		const want = "False Unschedulable: 0/2 nodes are available: 2 node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod."
		if got := condition(f.pod(names[1])); got != want {
			t.Fatalf("the second pod: %s", got)
		}
		if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", names[0], sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if f.pod(names[1]).Spec.NodeName == "" {
			t.Errorf("the second pod still waits: %s", condition(f.pod(names[1])))
		}
	})
}

// A more important pod gets the claim that is for one pod alone.
func TestReadWriteOncePodIsYielded(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"), disk("b"))
		create(f, room("a", "10Gi"), room("b", "10Gi"))
		create(f, local())
		c := claim("data", "local", "1Gi")
		c.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOncePod}
		create(f, c)
		f.start("s")
		create(f, with(pod("p", "1"), "data"))
		time.Sleep(time.Second)
		on := f.pod("p").Spec.NodeName
		create(f, with(important("q", "1", 10), "data"))
		f.waits("q", on)
		f.end("p")
		time.Sleep(time.Second)
		if got := f.pod("q").Spec.NodeName; got != on {
			t.Errorf("the important pod is on %q", got)
		}
	})
}

// A volume that many nodes reach is for one of them at a time: no other node gets it while a pod
// uses it or is terminating.
func TestVolumeIsNotWrittenFromTwoNodes(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"), disk("b"))
		create(f, class("shared", "kubernetes.io/no-provisioner", storagev1.VolumeBindingWaitForFirstConsumer))
		c := claim("data", "shared", "1Gi")
		v := &corev1.PersistentVolume{Name: "nfs", Spec: corev1.PersistentVolumeSpec{StorageClassName: "shared",
			AccessModes: c.Spec.AccessModes, Capacity: c.Spec.Resources.Requests}, Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeAvailable}}
		create(f, v)
		if _, err := sdk.UpdateStatus(f.Context(), f.client, v); err != nil {
			t.Fatal(err)
		}
		create(f, c)
		f.start("s")
		create(f, with(pod("old", "1"), "data"))
		time.Sleep(time.Second)
		at := f.pod("old").Spec.NodeName
		next := with(pod("new", "1"), "data")
		next.Spec.NodeSelector = map[string]string{corev1.LabelHostname: map[string]string{"a": "b", "b": "a"}[at]}
		create(f, next)
		time.Sleep(time.Minute)
		if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", "old", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if p := f.pod("new"); p.Spec.NodeName != "" || !strings.Contains(condition(p), "ReadWriteOnce access mode in use on another node") {
			t.Fatalf("old was on %s; new is on %q: %s", at, p.Spec.NodeName, condition(p))
		}
		if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", "old", sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if f.pod("new").Spec.NodeName == "" {
			t.Errorf("it still waits: %s", condition(f.pod("new")))
		}
	})
}

// DaemonSets, and volumes that offer ReadWriteMany, use a ReadWriteOnce claim on several nodes.
func TestReadWriteOnceClaimOnSeveralNodes(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"), disk("b"), disk("c"))
		c := claim("data", "", "1Gi")
		c.Spec.VolumeName, c.Status.Phase = "nfs", corev1.ClaimBound
		create(f, c)
		if _, err := sdk.UpdateStatus(f.Context(), f.client, c); err != nil {
			t.Fatal(err)
		}
		create(f, &corev1.PersistentVolume{Name: "nfs", Spec: corev1.PersistentVolumeSpec{AccessModes: c.Spec.AccessModes}})
		f.start("s")
		for _, node := range []string{"a", "b", "c"} {
			p := with(pod(node, "1"), "data")
			p.Spec.NodeSelector = map[string]string{corev1.LabelHostname: node}
			if node == "c" {
				p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "logs", UID: "logs", Controller: new(true)}}
			}
			create(f, p)
			time.Sleep(time.Second)
		}
		if b, c := f.pod("b"), f.pod("c"); b.Spec.NodeName != "" || c.Spec.NodeName != "c" {
			t.Fatalf("the ordinary pod is on %q, and the DaemonSet's pod on %q: %s", b.Spec.NodeName, c.Spec.NodeName, condition(c))
		}
		v := f.volumes()[0]
		v.Spec.AccessModes = append(v.Spec.AccessModes, corev1.ReadWriteMany)
		if _, err := sdk.Update(f.Context(), f.client, v); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if p := f.pod("b"); p.Spec.NodeName != "b" {
			t.Errorf("the pod still waits: %s", condition(p))
		}
	})
}

// A volume that somebody else makes is asked for with the node's name, and the pod follows it.
func TestExternalProvisionersGetTheSelectedNode(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, disk("a"))
		create(f, class("fast", "csi.example.com", storagev1.VolumeBindingWaitForFirstConsumer))
		create(f, claim("data", "fast", "1Gi"))
		f.start("s")
		create(f, with(pod("p", "1"), "data"))
		time.Sleep(time.Second)
		c := f.claim("data")
		if c.Annotations["volume.kubernetes.io/selected-node"] != "a" || c.Annotations["volume.kubernetes.io/storage-provisioner"] != "csi.example.com" || f.pod("p").Spec.NodeName != "" {
			t.Fatalf("annotations %v, pod on %q", c.Annotations, f.pod("p").Spec.NodeName)
		}
		spare := &corev1.PersistentVolume{Name: "spare", Spec: corev1.PersistentVolumeSpec{StorageClassName: "fast",
			AccessModes: c.Spec.AccessModes, Capacity: c.Spec.Resources.Requests}, Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeAvailable}}
		create(f, spare)
		if _, err := sdk.UpdateStatus(f.Context(), f.client, spare); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c = f.claim("data")
		if c.Spec.VolumeName != "" {
			t.Fatalf("the claim got volume %s while one is made for it", c.Spec.VolumeName)
		}
		v := &corev1.PersistentVolume{Name: "made"}
		create(f, v)
		bound, _ := volumebinding.Bind(c, v)
		if _, err := sdk.Update(f.Context(), f.client, bound); err != nil {
			t.Fatal(err)
		}
		if _, err := sdk.UpdateStatus(f.Context(), f.client, bound); err == nil {
			t.Fatal("a stale status is taken")
		}
		bound.ResourceVersion = ""
		if _, err := sdk.UpdateStatus(f.Context(), f.client, bound); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if got := f.pod("p").Spec.NodeName; got != "a" {
			t.Errorf("on node %q: %s", got, condition(f.pod("p")))
		}
	})
}

// Schedulers that stop in the middle, and transactions that fail, leave no pod without its
// volume, no claim with two and no disk with more than it has room for.
func TestVolumesOutliveTheirScheduler(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const pods = 60
		for _, name := range []string{"a", "b", "c"} {
			create(f, disk(name))
			create(f, room(name, "25Gi"))
		}
		create(f, local())
		for i := range pods {
			create(f, claim(fmt.Sprint("c", i), "local", "1Gi"))
		}
		var calls atomic.Int64
		f.cluster.Fail(func(method string, _ any) error {
			if n := calls.Add(1); strings.HasSuffix(method, "/Transact") && n%7 == 0 {
				return status.Error(codes.Unavailable, "no leader")
			}
			return nil
		})
		_, stop := f.start("s0")
		for i := range pods {
			create(f, with(pod(fmt.Sprint("p", i), "100m"), fmt.Sprint("c", i)))
			if i%20 == 10 {
				stop()
				_, stop = f.start(fmt.Sprint("s", i))
			}
		}
		time.Sleep(time.Minute)
		f.cluster.Fail(nil)
		used, of := map[string]int64{}, map[string]bool{}
		for _, v := range f.volumes() {
			used[volumebinding.LocalHost(v)] += volumebinding.Size(v.Spec.Capacity)
			of[v.Spec.ClaimRef.Name] = true
		}
		for i := range pods {
			p, c := f.pod(fmt.Sprint("p", i)), f.claim(fmt.Sprint("c", i))
			if p.Spec.NodeName == "" || !volumebinding.Bound(c) {
				t.Fatalf("pod %d on %q: %s; claim %+v", i, p.Spec.NodeName, condition(p), c.Status)
			}
		}
		if len(of) != pods || len(f.volumes()) != pods || used["a"] > 25<<30 || used["b"] > 25<<30 || used["c"] > 25<<30 {
			t.Errorf("%d volumes for %d claims, %v bytes by host", len(f.volumes()), len(of), used)
		}
	})
}
