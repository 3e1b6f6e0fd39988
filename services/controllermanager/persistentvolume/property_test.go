package persistentvolume_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/persistentvolume"
	"github.com/musterhq/muster/services/controllermanager/persistentvolumeclaim"
)

var noClass storagev1.StorageClass

// sim is a cluster of claims and volumes. The controllers see it as it was when they last
// heard of each object, and write by version. Their users come and go.
type sim struct {
	rt      *rapid.T
	claims  map[string]*corev1.PersistentVolumeClaim
	volumes map[string]*corev1.PersistentVolume
	// What the controllers have heard of.
	seenClaims  map[string]*corev1.PersistentVolumeClaim
	seenVolumes map[string]*corev1.PersistentVolume
	count       int
}

func (s *sim) meta(prefix, finalizer string) metav1.ObjectMeta {
	s.count++
	// Names are used again, UIDs are not.
	return metav1.ObjectMeta{Name: fmt.Sprint(prefix, rapid.IntRange(0, 3).Draw(s.rt, "name")), Namespace: "",
		UID: types.UID(fmt.Sprint(prefix, "-", s.count)), Finalizers: []string{finalizer}}
}

func size(rt *rapid.T) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(int64(rapid.IntRange(1, 3).Draw(rt, "size")), resource.BinarySI)}
}

// put stores an object in all; one that is going and that nothing keeps is gone.
func put[T metav1.Object](s *sim, all map[string]T, obj T) {
	s.count++
	obj.SetResourceVersion(fmt.Sprint(s.count))
	all[obj.GetName()] = obj
	if obj.GetDeletionTimestamp() != nil && len(obj.GetFinalizers()) == 0 {
		delete(all, obj.GetName())
	}
}

// write is put for what a controller made of an object, if it made anything else of it.
func write[T metav1.Object](s *sim, all map[string]T, was, obj T) {
	if !equality.Semantic.DeepEqual(was, obj) {
		put(s, all, obj)
	}
}

func pick[T any](rt *rapid.T, all map[string]T) (none T, ok bool) {
	if len(all) == 0 {
		return none, false
	}
	return all[rapid.SampledFrom(slices.Sorted(maps.Keys(all))).Draw(rt, "which")], true
}

// user does what users do.
func (s *sim) user() {
	rt := s.rt
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	switch rapid.IntRange(0, 4).Draw(rt, "user") {
	case 0:
		c := &corev1.PersistentVolumeClaim{ObjectMeta: s.meta("c", volumebinding.ClaimProtection), Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimPending}}
		c.Spec = corev1.PersistentVolumeClaimSpec{AccessModes: modes, StorageClassName: new(string), Resources: corev1.VolumeResourceRequirements{Requests: size(rt)}}
		if rapid.IntRange(0, 3).Draw(rt, "asks") == 0 {
			c.Spec.VolumeName = fmt.Sprint("v", rapid.IntRange(0, 3).Draw(rt, "for"))
		}
		if s.claims[c.Name] == nil {
			put(s, s.claims, c)
		}
	case 1:
		v := &corev1.PersistentVolume{ObjectMeta: s.meta("v", volumebinding.VolumeProtection)}
		v.Spec = corev1.PersistentVolumeSpec{AccessModes: modes, Capacity: size(rt), PersistentVolumeReclaimPolicy: rapid.SampledFrom([]corev1.PersistentVolumeReclaimPolicy{
			corev1.PersistentVolumeReclaimRetain, corev1.PersistentVolumeReclaimDelete}).Draw(rt, "policy")}
		v.Spec.PersistentVolumeSource.CSI = &corev1.CSIPersistentVolumeSource{Driver: volumebinding.LocalDriver, VolumeHandle: v.Name}
		v.Spec.NodeAffinity = volumebinding.NewLocal(&corev1.PersistentVolumeClaim{}, &noClass, "n").Spec.NodeAffinity
		if rapid.IntRange(0, 3).Draw(rt, "kept") == 0 {
			v.Spec.ClaimRef = &corev1.ObjectReference{Name: fmt.Sprint("c", rapid.IntRange(0, 3).Draw(rt, "for"))}
		}
		if s.volumes[v.Name] == nil {
			put(s, s.volumes, v)
		}
	case 2, 3:
		if c, ok := pick(rt, s.claims); ok && c.DeletionTimestamp == nil {
			c = c.DeepCopy()
			c.DeletionTimestamp = &metav1.Time{}
			put(s, s.claims, c)
		}
	case 4:
		if v, ok := pick(rt, s.volumes); ok {
			v = v.DeepCopy()
			v.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
			put(s, s.volumes, v)
		}
	}
}

// hear has the controllers see one object as it is now.
func (s *sim) hear(name string) {
	if c := s.claims[name]; c != nil {
		s.seenClaims[name] = c
	} else {
		delete(s.seenClaims, name)
	}
	if v := s.volumes[name]; v != nil {
		s.seenVolumes[name] = v
	} else {
		delete(s.seenVolumes, name)
	}
}

// claim has its controller look at one.
func (s *sim) claim(c *corev1.PersistentVolumeClaim) {
	o := persistentvolumeclaim.Observed{Claim: c, Disks: func() []persistentvolumeclaim.Disk { return nil }}
	if c.Spec.VolumeName != "" {
		o.Volume = s.seenVolumes[c.Spec.VolumeName]
		if o.Volume == nil {
			o.Volume = s.volumes[c.Spec.VolumeName]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.seenVolumes)) {
		if v := s.seenVolumes[name]; v.Status.Phase == corev1.VolumeAvailable || v.Status.Phase == "" {
			o.Free = append(o.Free, v)
		}
	}
	plan := persistentvolumeclaim.Decide(o)
	now, v := s.claims[c.Name], plan.Volume
	if now == nil || now.ResourceVersion != c.ResourceVersion || (v != nil && (s.volumes[v.Name] == nil || s.volumes[v.Name].ResourceVersion != v.ResourceVersion)) {
		return // refused
	}
	write(s, s.claims, now, plan.Claim.DeepCopy())
	if v != nil {
		write(s, s.volumes, s.volumes[v.Name], v.DeepCopy())
	}
}

// volume has its controller look at one.
func (s *sim) volume(v *corev1.PersistentVolume) {
	var claim *corev1.PersistentVolumeClaim
	if ref := v.Spec.ClaimRef; ref != nil && ref.UID != "" {
		claim = s.seenClaims[ref.Name]
		if claim == nil || claim.UID != ref.UID {
			claim = s.claims[ref.Name]
			if claim != nil && claim.UID != ref.UID {
				claim = nil
			}
		}
	}
	plan := persistentvolume.Decide(v, claim, false)
	now := s.volumes[v.Name]
	if now == nil || now.ResourceVersion != v.ResourceVersion {
		return
	}
	next := plan.Volume
	if plan.Delete {
		if now.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain {
			s.rt.Fatalf("volume %s is deleted, and is to be retained", v.Name)
		}
		for _, c := range s.claims {
			if c.Spec.VolumeName == v.Name && c.Status.Phase == corev1.ClaimBound && now.Spec.ClaimRef.UID == c.UID {
				s.rt.Fatalf("volume %s is deleted, and claim %s has it", v.Name, c.Name)
			}
		}
		next.DeletionTimestamp = &metav1.Time{}
	}
	write(s, s.volumes, now, next)
}

func (s *sim) check() {
	of := map[string]string{}
	for _, c := range s.claims {
		if c.Status.Phase != corev1.ClaimBound {
			continue
		}
		v := s.volumes[c.Spec.VolumeName]
		if v == nil || v.Spec.ClaimRef == nil || v.Spec.ClaimRef.UID != c.UID {
			s.rt.Fatalf("claim %s is bound to %s, which is not bound to it: %+v", c.Name, c.Spec.VolumeName, v)
		}
		if other, taken := of[v.Name]; taken {
			s.rt.Fatalf("volume %s is bound to %s and %s", v.Name, other, c.Name)
		}
		of[v.Name] = c.Name
	}
}

// Claims and volumes come, go and are kept for each other, and the controllers hear of it in
// any order: no volume is bound to two claims, none that is to be retained is deleted, nor
// one that a claim has. When all is quiet no claim waits that a volume fits.
func TestDataStaysWithItsClaim(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		s := &sim{rt: rt, claims: map[string]*corev1.PersistentVolumeClaim{}, volumes: map[string]*corev1.PersistentVolume{},
			seenClaims: map[string]*corev1.PersistentVolumeClaim{}, seenVolumes: map[string]*corev1.PersistentVolume{}}
		for range rapid.IntRange(1, 100).Draw(rt, "steps") {
			switch rapid.IntRange(0, 4).Draw(rt, "who") {
			case 0:
				s.user()
			case 1, 2:
				s.hear(fmt.Sprint(rapid.SampledFrom([]string{"c", "v"}).Draw(rt, "kind"), rapid.IntRange(0, 3).Draw(rt, "of")))
			case 3:
				if c, ok := pick(rt, s.seenClaims); ok {
					s.claim(c)
				}
			case 4:
				if v, ok := pick(rt, s.seenVolumes); ok {
					s.volume(v)
				}
			}
			s.check()
		}
		for range 10 {
			for i := range 4 {
				for _, name := range []string{fmt.Sprint("c", i), fmt.Sprint("v", i)} {
					s.hear(name)
					if c := s.seenClaims[name]; c != nil {
						s.claim(c)
					}
					if v := s.seenVolumes[name]; v != nil {
						s.volume(v)
					}
					s.check()
				}
			}
		}
		for _, c := range s.claims {
			for _, v := range s.volumes {
				if c.Status.Phase == corev1.ClaimPending && c.Spec.VolumeName == "" && v.Status.Phase == corev1.VolumeAvailable && v.Spec.ClaimRef == nil &&
					volumebinding.Size(v.Spec.Capacity) >= volumebinding.Size(c.Spec.Resources.Requests) {
					rt.Fatalf("claim %s waits beside volume %s", c.Name, v.Name)
				}
			}
		}
	})
}
