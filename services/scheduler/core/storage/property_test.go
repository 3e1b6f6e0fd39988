package storage_test

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/scheduler/core/storage"
)

const gib = 1 << 30

func gibs(n int) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(int64(n)*gib, resource.BinarySI)}
}

// sim is a cluster beside a book: what is decided arrives there, or is refused, and the book
// hears of it later.
type sim struct {
	rt      *rapid.T
	book    *storage.Cache
	nodes   []*corev1.Node
	room    map[string]int64
	claims  map[string]*corev1.PersistentVolumeClaim
	volumes map[string]*corev1.PersistentVolume
	flying  []flight
	news    []func()
	count   int
}

// flight is a pod on its way to be bound.
type flight struct {
	pod   *corev1.Pod
	taken []storage.Binding
}

func newSim(rt *rapid.T) *sim {
	s := &sim{rt: rt, book: storage.NewCache(), room: map[string]int64{}, claims: map[string]*corev1.PersistentVolumeClaim{}, volumes: map[string]*corev1.PersistentVolume{}}
	for _, class := range []struct{ name, provisioner string }{{"local", volumebinding.LocalProvisioner}, {"static", "kubernetes.io/no-provisioner"}} {
		s.book.SetClass(nil, &storagev1.StorageClass{Name: class.name, Provisioner: class.provisioner,
			VolumeBindingMode: ptr.To(storagev1.VolumeBindingWaitForFirstConsumer)})
	}
	for i := range rapid.IntRange(1, 3).Draw(rt, "nodes") {
		name, size := fmt.Sprint("n", i), rapid.IntRange(0, 12).Draw(rt, "room")
		s.nodes = append(s.nodes, &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name}})
		s.room[name] = int64(size) * gib
		s.book.SetCapacity(nil, &storagev1.CSIStorageCapacity{Name: name, Annotations: map[string]string{volumebinding.AnnotationPromised: "0"},
			StorageClassName: volumebinding.LocalClass, Capacity: new(gibs(size)[corev1.ResourceStorage]),
			NodeTopology: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: name}}})
	}
	return s
}

func (s *sim) object(prefix string) metav1.ObjectMeta {
	s.count++
	name := fmt.Sprint(prefix, s.count)
	return metav1.ObjectMeta{Name: name, UID: types.UID(name), ResourceVersion: fmt.Sprint(s.count)}
}

// setClaim and setVolume store an object, of which the book hears later.
func (s *sim) setClaim(c *corev1.PersistentVolumeClaim) {
	old := s.claims[c.Name]
	s.count++
	c.ResourceVersion = fmt.Sprint(s.count)
	s.claims[c.Name] = c
	s.news = append(s.news, func() { s.book.SetClaim(old, c) })
}

func (s *sim) setVolume(v *corev1.PersistentVolume) {
	old := s.volumes[v.Name]
	s.count++
	v.ResourceVersion = fmt.Sprint(s.count)
	s.volumes[v.Name] = v
	s.news = append(s.news, func() { s.book.SetVolume(old, v) })
}

func (s *sim) step(what string) {
	rt := s.rt
	switch what {
	case "claim":
		s.setClaim(&corev1.PersistentVolumeClaim{ObjectMeta: s.object("c"), Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: new(rapid.SampledFrom([]string{"local", "static"}).Draw(rt, "class")),
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:        corev1.VolumeResourceRequirements{Requests: gibs(rapid.IntRange(1, 5).Draw(rt, "size"))}}})
	case "volume":
		s.setVolume(&corev1.PersistentVolume{ObjectMeta: s.object("v"), Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeAvailable},
			Spec: corev1.PersistentVolumeSpec{StorageClassName: "static", Capacity: gibs(rapid.IntRange(1, 5).Draw(rt, "size")),
				AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}}})
	case "pod":
		s.place()
	case "hear":
		if len(s.news) > 0 {
			s.news[0]()
			s.news = s.news[1:]
		}
	case "land":
		if len(s.flying) > 0 {
			i := rapid.IntRange(0, len(s.flying)-1).Draw(rt, "which")
			s.land(s.flying[i], rapid.IntRange(0, 4).Draw(rt, "luck") == 0)
			s.flying = slices.Delete(s.flying, i, i+1)
		}
	}
}

// place tries a pod with up to three of the claims on some node.
func (s *sim) place() {
	pod := &corev1.Pod{ObjectMeta: s.object("p")}
	for name := range s.claims {
		if len(pod.Spec.Volumes) < 3 && rapid.Bool().Draw(s.rt, "used") {
			pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}})
		}
	}
	wants := s.book.ResolveClaims(pod)
	node := rapid.SampledFrom(s.nodes).Draw(s.rt, "node")
	if wants == nil || wants.Blocked != "" || wants.Pending || len(wants.Filter(node)) > 0 {
		return
	}
	s.flying = append(s.flying, flight{pod, s.book.Assume(pod.UID, wants, node)})
}

// land has the cluster take a pod's volumes, as a transaction: all, if nobody was quicker.
func (s *sim) land(f flight, refused bool) {
	for _, b := range f.taken {
		refused = refused || s.claims[b.Before.Name].ResourceVersion != b.Before.ResourceVersion
		if v := s.volumes[b.Volume.Name]; v != nil {
			refused = refused || b.New || v.ResourceVersion != b.Volume.ResourceVersion
		}
	}
	if refused {
		s.book.Forget(f.pod.UID)
		return
	}
	for _, b := range f.taken {
		s.setClaim(b.Claim.DeepCopy())
		s.setVolume(b.Volume.DeepCopy())
	}
	s.book.FinishBinding(f.pod.UID)
}

// check holds the cluster to what must always be so.
func (s *sim) check() {
	of, promised := map[string]string{}, map[string]int64{}
	for _, c := range s.claims {
		if name := c.Spec.VolumeName; name != "" {
			if other, taken := of[name]; taken {
				s.rt.Fatalf("volume %s is bound to %s and %s", name, other, c.Name)
			}
			of[name] = c.Name
			if v := s.volumes[name]; v.Spec.ClaimRef.UID != c.UID || volumebinding.Size(v.Spec.Capacity) < volumebinding.Size(c.Spec.Resources.Requests) {
				s.rt.Fatalf("claim %s has volume %+v", c.Name, v.Spec)
			}
		}
	}
	for _, v := range s.volumes {
		promised[volumebinding.LocalHost(v)] += volumebinding.Size(v.Spec.Capacity)
	}
	for host, room := range s.room {
		if promised[host] > room {
			s.rt.Fatalf("%d GiB are promised on %s, which has %d", promised[host]/gib, host, room/gib)
		}
	}
}

// Whatever happens in whatever order, and however late the book hears of it: no volume is
// bound to two claims, and no disk is promised more than it has. In the end nothing that was
// given up is still held.
func TestNoVolumeOrCapacityIsAllocatedTwice(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		s := newSim(rt)
		for range rapid.IntRange(1, 80).Draw(rt, "steps") {
			s.step(rapid.SampledFrom([]string{"claim", "volume", "pod", "pod", "hear", "hear", "land"}).Draw(rt, "step"))
			s.check()
		}
		for len(s.news)+len(s.flying) > 0 {
			for _, f := range s.flying {
				s.land(f, false)
			}
			s.flying = nil
			s.step("hear")
			s.check()
		}
		for host, node := range s.nodes {
			free := s.room[node.Name]
			for _, v := range s.volumes {
				if volumebinding.LocalHost(v) == node.Name {
					free -= volumebinding.Size(v.Spec.Capacity)
				}
			}
			c := &corev1.PersistentVolumeClaim{ObjectMeta: s.object("last"), Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: new("local"),
				AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, Resources: corev1.VolumeResourceRequirements{Requests: gibs(int(free / gib))}}}
			s.book.SetClaim(nil, c)
			pod := &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: c.Name}}}}}
			if why := s.book.ResolveClaims(pod).Filter(node); len(why) > 0 {
				rt.Fatalf("node %d has %d GiB left, and refuses as much: %v", host, free/gib, why)
			}
		}
	})
}
