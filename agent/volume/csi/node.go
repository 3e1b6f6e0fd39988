package csi

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	attachAnnotation = "volumes.kubernetes.io/controller-managed-attach-detach"
	nodeIDAnnotation = "csi.volume.kubernetes.io/nodeid"
	// migratedPlugins are the in-tree volume types that package csimigration translates.
	migratedPlugins = "kubernetes.io/aws-ebs,kubernetes.io/azure-disk,kubernetes.io/azure-file,kubernetes.io/cinder," +
		"kubernetes.io/gce-pd,kubernetes.io/portworx-volume,kubernetes.io/vsphere-volume"
)

// registered has copies of the drivers' newest instances, and nil for a driver that has deregistered. As in
// kubelet, the entries of other drivers are kept, because they register again after an agent restart.
type registered map[string]*instance

func (m *Manager) registered() registered {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := registered{}
	for name, all := range m.drivers {
		out[name] = nil
		if len(all) > 0 {
			newest := *all[len(all)-1]
			out[name] = &newest
		}
	}
	return out
}

// write calls f while no other goroutine writes the Node or the CSINode.
func (m *Manager) write(ctx context.Context, f func() error) error {
	select {
	case m.writing <- struct{}{}:
		defer func() { <-m.writing }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// nodeChanged wakes the volumes that were attached, and repairs a Node that was changed or registered again.
func (m *Manager) nodeChanged(old, new *corev1.Node) {
	if new == nil || new.Name != m.cfg.NodeName {
		return
	}
	if old == nil || old.UID != new.UID || m.registered().metadataPatch(new) != nil || !slices.Equal(m.inUse(), new.Status.VolumesInUse) {
		m.nodeStale.send()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, attached := range new.Status.VolumesAttached {
		if v, ok := m.volumes[string(attached.Name)]; ok && !isAttached(old, v) {
			v.wake.send()
		}
	}
}

// syncNodes calls syncNode on demand. Only the first of consecutive failures is logged.
func (m *Manager) syncNodes(ctx context.Context) {
	retry := wait.Forever
	for failures := 0; wait.For(ctx, m.nodeStale, retry); {
		err := m.write(ctx, func() error { return m.syncNode(ctx) })
		if err == nil || ctx.Err() != nil {
			failures, retry = 0, wait.Forever
			continue
		}
		if failures == 0 {
			m.cfg.Logger.Warn("reporting the node's CSI drivers and volumes failed; retrying", "node", m.cfg.NodeName, "error", err)
		}
		retry = wait.Exponential(firstRetry, refreshInterval, failures)
		failures++
	}
}

// syncNode updates the Node and the CSINode. The volumes in use come before the annotation that hands the Node
// to the attach controller. Call it through write.
func (m *Manager) syncNode(ctx context.Context) error {
	node, err := m.reportInUse(ctx, m.cfg.Client)
	if err != nil {
		return err
	}
	drivers := m.registered()
	if patch := drivers.metadataPatch(node); patch != nil {
		if _, err := sdk.MergePatch[*corev1.Node](ctx, m.cfg.Client, "", node.Name, "", map[string]any{"metadata": patch}); err != nil {
			return fmt.Errorf("label and annotate Node %s: %w", node.Name, err)
		}
	}
	if err := m.syncCSINode(ctx, node, drivers); err != nil {
		return fmt.Errorf("update CSINode %s: %w", node.Name, err)
	}
	return nil
}

// metadataPatch returns a merge patch for the Node's labels and annotations, or nil if they are up to date.
func (r registered) metadataPatch(node *corev1.Node) map[string]any {
	labels, annotations := map[string]string{}, map[string]any{}
	if node.Annotations[attachAnnotation] != "true" {
		annotations[attachAnnotation] = "true"
	}
	var before map[string]string
	_ = bounded.UnmarshalJSON([]byte(node.Annotations[nodeIDAnnotation]), &before) // An invalid value is replaced.
	ids := map[string]string{}
	maps.Copy(ids, before)
	for name, in := range r {
		if in == nil {
			delete(ids, name)
			continue
		}
		ids[name] = in.nodeID
		for key, value := range in.topology {
			if _, ok := node.Labels[key]; !ok {
				labels[key] = value
			}
		}
	}
	switch encoded, _ := json.Marshal(ids); {
	case maps.Equal(ids, before):
	case len(ids) == 0:
		annotations[nodeIDAnnotation] = nil
	default:
		annotations[nodeIDAnnotation] = string(encoded)
	}
	if len(labels)+len(annotations) == 0 {
		return nil
	}
	return map[string]any{"labels": labels, "annotations": annotations}
}

func (m *Manager) syncCSINode(ctx context.Context, node *corev1.Node, drivers registered) error {
	stored, err := sdk.Get[*storagev1.CSINode](ctx, m.cfg.Client, "", node.Name)
	stale := err == nil && !slices.ContainsFunc(stored.OwnerReferences, func(o metav1.OwnerReference) bool { return o.UID == node.UID })
	if stale { // It belongs to a deleted Node, so the garbage collector may be about to delete it.
		err = sdk.Delete[*storagev1.CSINode](ctx, m.cfg.Client, "", node.Name, sdk.DeleteOptions{UID: stored.UID})
	}
	if (stale && err == nil) || apierrors.IsNotFound(err) {
		_, entries := drivers.entries(nil)
		_, err = sdk.Create(ctx, m.cfg.Client, &storagev1.CSINode{
			Name: node.Name, Annotations: map[string]string{corev1.MigratedPluginsAnnotationKey: migratedPlugins},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: node.Name, UID: node.UID}},
			Spec:            storagev1.CSINodeSpec{Drivers: entries},
		})
		return err
	}
	if err != nil {
		return err
	}
	kept, entries := drivers.entries(stored.Spec.Drivers)
	for _, step := range [][]storagev1.CSINodeDriver{kept, entries} {
		if equality.Semantic.DeepEqual(step, stored.Spec.Drivers) && stored.Annotations[corev1.MigratedPluginsAnnotationKey] == migratedPlugins {
			continue
		}
		metav1.SetMetaDataAnnotation(&stored.ObjectMeta, corev1.MigratedPluginsAnnotationKey, migratedPlugins)
		stored.Spec.Drivers = step
		if stored, err = sdk.Update(ctx, m.cfg.Client, stored); err != nil {
			return err
		}
	}
	return nil
}

// entries returns the CSINode's drivers in two steps. A node ID and topology keys are immutable, so an entry in
// which they have changed is removed in the first step and added in the second.
func (r registered) entries(stored []storagev1.CSINodeDriver) (kept, all []storagev1.CSINodeDriver) {
	for _, old := range stored {
		switch in, known := r[old.Name]; {
		case !known:
			kept = append(kept, old)
		case in != nil && in.nodeID == old.NodeID && slices.Equal(in.entry().TopologyKeys, old.TopologyKeys):
			kept = append(kept, in.entry())
		}
	}
	all = slices.Clone(kept)
	for _, name := range slices.Sorted(maps.Keys(r)) {
		if r[name] != nil && !slices.ContainsFunc(kept, func(d storagev1.CSINodeDriver) bool { return d.Name == name }) {
			all = append(all, r[name].entry())
		}
	}
	return kept, all
}
