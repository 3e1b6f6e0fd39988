package persistent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/storage/ephemeral"
	"k8s.io/utils/ptr"

	podvolume "github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/agent/volume/csi"
	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// find resolves a pod's volume to its source. Errors use kubelet's wording.
func (s *Volumes) find(ctx context.Context, pod *corev1.Pod, v *corev1.Volume) (source, error) {
	name, readOnly := claimOf(pod, v)
	if name == "" {
		return inline(pod, v)
	}
	claim, err := s.claim(ctx, pod, v, name)
	if err != nil {
		return source{}, fmt.Errorf("error processing PVC %s/%s: %w", pod.Namespace, name, err)
	}
	pv, err := s.cfg.API.Volume(ctx, claim.Spec.VolumeName)
	if err != nil {
		return source{}, fmt.Errorf("failed to fetch PV %s from API server: %w", claim.Spec.VolumeName, err)
	}
	if ref := pv.Spec.ClaimRef; ref == nil || ref.UID != claim.UID {
		return source{}, fmt.Errorf("PV %s is not bound to the claim %s", pv.Name, claim.Name)
	}
	if pv, err = csimigration.PersistentVolume(pv); err != nil {
		return source{}, err
	}
	if err := volumebinding.CheckNodeAffinity(pv, s.cfg.Node()); err != nil {
		return source{}, fmt.Errorf("PV %s does not match this node: %w", pv.Name, err)
	}
	block := ptr.Deref(pv.Spec.VolumeMode, "") == corev1.PersistentVolumeBlock
	if err := checkVolumeMode(pod, v.Name, block); err != nil {
		return source{}, err
	}
	if pv.Spec.CSI != nil && pv.Spec.CSI.Driver != volumebinding.LocalDriver {
		return source{external: new(csi.Persistent(pv, claim.Name, onlyReads(pod, claim.Name)))}, nil
	}
	if block && pv.Spec.Local == nil {
		return source{}, fmt.Errorf("volume %s has volumeMode Block, which needs a CSI driver or a PersistentVolume with a local device", v.Name)
	}
	if err := podvolume.CheckHostPaths(poddata.ExpectedBy(pv), pod.Spec.NodeName); err != nil {
		return source{}, err
	}
	if dir := poddata.DirectoryOf(pv); dir != "" {
		if err := s.cfg.BackedUp.Check(ctx, poddata.Location{Kind: poddata.HostPath, Path: dir, Writable: !readOnly}); err != nil {
			return source{}, err
		}
	}
	src, err := persistent(pv, readOnly, block)
	src.namespace = pod.Namespace
	src.Claim, src.claim, src.deleting = claim.Name, claim, claim.DeletionTimestamp != nil
	return src, err
}

// checkVolumeMode returns an error if a container uses a block device as a file system, or the reverse.
func checkVolumeMode(pod *corev1.Pod, name string, block bool) error {
	for _, c := range podvolume.Containers(pod) {
		if block && slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == name }) {
			return fmt.Errorf("volume %s has volumeMode Block, but is specified in volumeMounts", name)
		}
		if !block && slices.ContainsFunc(c.VolumeDevices, func(d corev1.VolumeDevice) bool { return d.Name == name }) {
			return fmt.Errorf("volume %s has volumeMode Filesystem, but is specified in volumeDevices", name)
		}
	}
	return nil
}

// onlyReads reports whether all of a pod's volumes with this PVC are read-only. They share one CSI mount.
func onlyReads(pod *corev1.Pod, claim string) bool {
	return !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		name, readOnly := claimOf(pod, &v)
		return name == claim && !readOnly
	})
}

// claimOf returns the name of the PVC that a volume uses, or "".
func claimOf(pod *corev1.Pod, v *corev1.Volume) (name string, readOnly bool) {
	name, _ = volumebinding.ClaimName(pod, v)
	return name, v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ReadOnly
}

func (s *Volumes) claim(ctx context.Context, pod *corev1.Pod, v *corev1.Volume, name string) (*corev1.PersistentVolumeClaim, error) {
	claim, err := s.cfg.API.Claim(ctx, pod.Namespace, name)
	switch {
	case err != nil:
		return nil, fmt.Errorf("failed to fetch PVC from API server: %w", err)
	case v.Ephemeral != nil && ephemeral.VolumeIsForPod(pod, claim) != nil:
		return nil, ephemeral.VolumeIsForPod(pod, claim)
	case claim.DeletionTimestamp != nil && !slices.Contains(claim.Finalizers, volumebinding.ClaimProtection):
		return nil, errors.New("PVC is being deleted")
	case claim.Status.Phase != corev1.ClaimBound || claim.Spec.VolumeName == "":
		return nil, errors.New("PVC is not bound")
	}
	return claim, nil
}
