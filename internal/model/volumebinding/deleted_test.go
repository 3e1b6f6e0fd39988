package volumebinding_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

func TestHeldBy(t *testing.T) {
	type world struct {
		pod    *corev1.Pod
		claim  *corev1.PersistentVolumeClaim
		volume *corev1.PersistentVolume
	}
	now := new(metav1.Now())
	for name, tt := range map[string]struct {
		change         func(*world)
		held, destroys bool
	}{
		"deleted PVC":     {func(*world) {}, true, true},
		"both deleted":    {func(w *world) { w.volume.DeletionTimestamp = now }, true, true},
		"unknown volume":  {func(w *world) { w.volume = nil }, true, true},
		"terminating pod": {func(w *world) { w.pod.DeletionTimestamp = now }, true, true},
		"completed pod":   {func(w *world) { w.pod.Status.Phase = corev1.PodSucceeded }, true, true},
		"Retain":          {func(w *world) { w.volume.Spec.PersistentVolumeReclaimPolicy = "Retain" }, true, false},
		"only the volume": {func(w *world) { w.claim.DeletionTimestamp, w.volume.DeletionTimestamp = nil, now }, false, false},
		"unscheduled pod": {func(w *world) { w.pod.Spec.NodeName = "" }, false, false},
		"lost PVC":        {func(w *world) { w.claim.Status.Phase = corev1.ClaimLost }, false, false},
		"missing PVC":     {func(w *world) { w.claim = nil }, false, false},
		"owned by the pod": {func(w *world) {
			w.claim.OwnerReferences = []metav1.OwnerReference{{UID: w.pod.UID, Controller: new(true)}}
		}, false, false},
	} {
		w := world{
			pod:    &corev1.Pod{UID: "pod", Spec: corev1.PodSpec{NodeName: "a", Volumes: make([]corev1.Volume, 1)}},
			claim:  &corev1.PersistentVolumeClaim{Name: "data", DeletionTimestamp: now},
			volume: &corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{PersistentVolumeReclaimPolicy: "Delete"}},
		}
		w.pod.Spec.Volumes[0].PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}
		w.claim.Spec.VolumeName, w.claim.Status.Phase = "pv", corev1.ClaimBound
		tt.change(&w)
		claim := func(string) *corev1.PersistentVolumeClaim { return w.claim }
		held := volumebinding.HeldBy(w.pod, claim, func(string) *corev1.PersistentVolume { return w.volume })
		if (len(held) == 1) != tt.held || (tt.held && held[0].Destroys() != tt.destroys) {
			t.Errorf("%s: got %v", name, held)
		} else if tt.held && strings.Contains(held[0].String(), "kubectl patch pv pv ") != tt.destroys {
			t.Errorf("%s: wrong rescue: %s", name, held[0])
		}
	}
}
