package volumebinding_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	upstream "k8s.io/component-helpers/storage/volume"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

func TestKeysMatchKubernetes(t *testing.T) {
	for got, want := range map[string]string{
		volumebinding.AnnotationBindCompleted:     upstream.AnnBindCompleted,
		volumebinding.AnnotationBoundByController: upstream.AnnBoundByController,
		volumebinding.AnnotationSelectedNode:      upstream.AnnSelectedNode,
		volumebinding.AnnotationProvisioner:       upstream.AnnStorageProvisioner,
		volumebinding.AnnotationBetaProvisioner:   upstream.AnnBetaStorageProvisioner,
		volumebinding.AnnotationProvisionedBy:     upstream.AnnDynamicallyProvisioned,
		volumebinding.AnnotationMigratedTo:        upstream.AnnMigratedTo,
		volumebinding.NoProvisioner:               upstream.NotSupportedProvisioner,
		volumebinding.InTreeDeletionProtection:    upstream.PVDeletionInTreeProtectionFinalizer,
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// usually prefers one value, so that many random volumes match.
func usually[T any](r *rand.Rand, usual T, others ...T) T {
	if r.IntN(4) > 0 {
		return usual
	}
	return others[r.IntN(len(others))]
}

func randomClaim(r *rand.Rand) *corev1.PersistentVolumeClaim {
	c := &corev1.PersistentVolumeClaim{}
	c.Namespace, c.Name, c.UID = usually(r, "a", "b"), usually(r, "a", "b"), usually[types.UID](r, "a", "b")
	c.Annotations = usually(r, nil, map[string]string{usually(r, corev1.BetaStorageClassAnnotation, upstream.AnnSelectedNode): usually(r, "a", "")})
	c.Spec.StorageClassName = usually(r, new("a"), nil, new(""))
	c.Spec.VolumeAttributesClassName = usually(r, nil, new(""), new("a"))
	c.Spec.VolumeMode = usually(r, nil, new(corev1.PersistentVolumeFilesystem), new(corev1.PersistentVolumeBlock))
	c.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce, usually(r, corev1.ReadWriteOnce, corev1.ReadWriteMany)}
	c.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(r.Int64N(3), resource.BinarySI)}
	c.Spec.Selector = usually(r, nil, &metav1.LabelSelector{MatchLabels: map[string]string{"disk": usually(r, "a", "in valid")}})
	return c
}

func randomVolume(r *rand.Rand) *corev1.PersistentVolume {
	c, v := randomClaim(r), &corev1.PersistentVolume{}
	v.Annotations, v.Labels = c.Annotations, usually(r, map[string]string{"disk": "a"}, nil)
	v.DeletionTimestamp = usually(r, nil, &metav1.Time{})
	v.Status.Phase = usually(r, corev1.VolumeAvailable, corev1.VolumeReleased)
	zone := corev1.NodeSelectorRequirement{Key: "zone", Operator: usually(r, corev1.NodeSelectorOpNotIn, "In", "invalid"), Values: []string{"a"}}
	required := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{zone}}}}
	v.Spec = corev1.PersistentVolumeSpec{
		StorageClassName: usually(r, "a", ""), VolumeAttributesClassName: c.Spec.VolumeAttributesClassName,
		VolumeMode: c.Spec.VolumeMode, AccessModes: c.Spec.AccessModes, Capacity: c.Spec.Resources.Requests,
		ClaimRef:     usually(r, nil, &corev1.ObjectReference{Namespace: c.Namespace, Name: c.Name, UID: usually(r, c.UID, "")}),
		NodeAffinity: usually(r, nil, &corev1.VolumeNodeAffinity{Required: usually(r, required, nil)}),
	}
	return v
}

func TestMatchingAgreesWithKubernetes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	node := &corev1.Node{Labels: map[string]string{"zone": "a"}}
	for range 20000 {
		claim, v := randomClaim(r), randomVolume(r)
		volumes := []*corev1.PersistentVolume{v, randomVolume(r), randomVolume(r), randomVolume(r), randomVolume(r)}
		same := func(what string, got, want any) {
			if got != want {
				t.Fatalf("%s: got %v, want %v\nPVC: %v\nvolumes: %v", what, got, want, claim, volumes)
			}
		}
		same("ClaimClass", volumebinding.ClaimClass(claim), upstream.GetPersistentVolumeClaimClass(claim))
		same("VolumeClass", volumebinding.VolumeClass(v), upstream.GetPersistentVolumeClass(v))
		same("HasClass", volumebinding.HasClass(claim), upstream.PersistentVolumeClaimHasClass(claim))
		same("HasSelectedNode", volumebinding.HasSelectedNode(claim), upstream.IsDelayBindingProvisioning(claim))
		same("ClaimedBy", volumebinding.ClaimedBy(v, claim), upstream.IsVolumeBoundToClaim(v, claim))
		same("AccessModesMatch", volumebinding.AccessModesMatch(claim, v), upstream.CheckAccessModes(claim, v))
		same("VolumeModesMatch", volumebinding.VolumeModesMatch(claim, v), !upstream.CheckVolumeModeMismatches(&claim.Spec, &v.Spec))
		same("CheckNodeAffinity", fmt.Sprint(volumebinding.CheckNodeAffinity(v, node.Labels)), fmt.Sprint(upstream.CheckNodeAffinity(v, node.Labels)))

		match := func(what string, node *corev1.Node, delayed bool, usable func(*corev1.PersistentVolume) bool) {
			got, err := volumebinding.BestMatch(claim, volumes, usable)
			want, wantErr := upstream.FindMatchingVolume(claim, volumes, node, nil, delayed, true)
			same(what, got, want)
			same(what+" fails", err != nil, wantErr != nil)
		}
		match("on a node", node, true, func(v *corev1.PersistentVolume) bool { return volumebinding.CheckNodeAffinity(v, node.Labels) == nil })
		match("pre-bound", nil, true, func(v *corev1.PersistentVolume) bool { return v.Spec.ClaimRef != nil })
		// Without a node, Kubernetes leaves the access modes to the caller.
		volumes = slices.DeleteFunc(volumes, func(v *corev1.PersistentVolume) bool { return !upstream.CheckAccessModes(claim, v) })
		match("immediate", nil, false, func(*corev1.PersistentVolume) bool { return true })
	}
}
