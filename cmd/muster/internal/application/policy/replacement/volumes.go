package replacement

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// boundClaims returns the bound PVCs that the replacement mounts, as far as they can be read.
func (c *check) boundClaims(ctx context.Context) (claims []*corev1.PersistentVolumeClaim) {
	for _, name := range volumebinding.ClaimNames(c.pod) {
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, c.api, c.working.Namespace, name)
		if err == nil && claim.Spec.VolumeName != "" {
			claims = append(claims, claim)
		}
	}
	return claims
}

// hostsOfVolumes returns the hostname label of the node of each local volume that the replacement mounts.
func (c *check) hostsOfVolumes(ctx context.Context) (hosts []string) {
	for _, claim := range c.boundClaims(ctx) {
		if host := c.hostOf(ctx, claim); host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// hostOf returns "" unless a PVC is known to have a local volume. A tenant cannot read the PersistentVolume.
func (c *check) hostOf(ctx context.Context, claim *corev1.PersistentVolumeClaim) string {
	if volume, err := sdk.Get[*corev1.PersistentVolume](ctx, c.api, "", claim.Spec.VolumeName); err == nil {
		return volumebinding.LocalHost(volume)
	}
	isLocal := claim.Annotations[volumebinding.AnnotationProvisioner] == volumebinding.LocalProvisioner
	if isLocal && slices.Contains(volumebinding.ClaimNames(c.working), claim.Name) {
		return access.HostLabel(c.working.Spec.NodeName)
	}
	return ""
}

// volumesFollowPods reports whether the replacement's local volumes may leave a cordoned node once their pods have stopped.
func (c *check) volumesFollowPods(ctx context.Context) bool {
	return slices.ContainsFunc(c.boundClaims(ctx), func(claim *corev1.PersistentVolumeClaim) bool {
		volume, err := sdk.Get[*corev1.PersistentVolume](ctx, c.api, "", claim.Spec.VolumeName)
		if err != nil { // A tenant knows only that the built-in StorageClass lacks moveOnDrain.
			return volumebinding.ClaimClass(claim) != volumebinding.LocalClass
		}
		return localvolume.PolicyOf(volume.Annotations).MoveOnDrain
	})
}
