package provisioner

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// capacityThreshold skips updates that change the capacity by at most a twentieth, since each one is a write
// to the store.
const capacityThreshold = 20

// republishInterval is how often the controller checks that the published object still exists.
const republishInterval = 10 * time.Minute

// publishCapacity writes the node's CSIStorageCapacity if it has changed.
func (c *Controller) publishCapacity(ctx context.Context) error {
	node := c.cfg.Node()
	if node == nil {
		return nil
	}
	// A disk that fails is published without capacity, so that it attracts no volume, restore or standby.
	free, promised, failure := c.freeCapacity(ctx)
	want := &storagev1.CSIStorageCapacity{
		Namespace: metav1.NamespaceSystem, Name: volumebinding.CapacityName(node.Name),
		OwnerReferences:  []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: node.Name, UID: node.UID}},
		StorageClassName: volumebinding.LocalClass, Capacity: resource.NewQuantity(free, resource.BinarySI),
		NodeTopology: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: access.HostLabel(node.Name)}},
	}
	if promised != "" {
		metav1.SetMetaDataAnnotation(&want.ObjectMeta, volumebinding.AnnotationPromised, promised)
	}
	if orphans := c.orphanList(); orphans != "" {
		metav1.SetMetaDataAnnotation(&want.ObjectMeta, localvolume.AnnotationOrphans, orphans)
	}
	if c.published != nil && time.Since(c.publishedAt) < republishInterval && same(c.published, want) {
		return failure
	}
	if err := c.write(ctx, want); err != nil {
		return err
	}
	c.published, c.publishedAt = want, time.Now()
	return failure
}

func (c *Controller) write(ctx context.Context, want *storagev1.CSIStorageCapacity) error {
	old, err := sdk.Get[*storagev1.CSIStorageCapacity](ctx, c.cfg.Client, want.Namespace, want.Name)
	switch {
	case apierrors.IsNotFound(err):
		_, err = sdk.Create(ctx, c.cfg.Client, want)
	case err == nil && !same(old, want):
		want.ResourceVersion = old.ResourceVersion
		_, err = sdk.Update(ctx, c.cfg.Client, want)
	}
	return err
}

// same reports whether no update is needed.
func same(old, now *storagev1.CSIStorageCapacity) bool {
	return old.Capacity != nil && nearlyEqual(old.Capacity.Value(), now.Capacity.Value()) &&
		old.Annotations[volumebinding.AnnotationPromised] == now.Annotations[volumebinding.AnnotationPromised] &&
		old.Annotations[localvolume.AnnotationOrphans] == now.Annotations[localvolume.AnnotationOrphans] &&
		equality.Semantic.DeepEqual(old.OwnerReferences, now.OwnerReferences)
}

func nearlyEqual(a, b int64) bool { return max(a, b)-min(a, b) <= max(a, b)/capacityThreshold }

// freeCapacity returns the capacity for new volumes. If the file system enforces sizes, the unused part of
// existing volumes is subtracted, and promised is their total size. Otherwise promised is empty.
func (c *Controller) freeCapacity(ctx context.Context) (free int64, promised string, err error) {
	if free, err = c.available(ctx); err != nil || c.cfg.Local.Enforced() != nil {
		return free, "", err
	}
	var sum int64
	for _, pv := range c.cfg.Volumes.List() {
		sum += volumebinding.Size(pv.Spec.Capacity)
	}
	return max(0, free-c.unused(ctx)), strconv.FormatInt(sum, 10), nil
}

// available returns how many bytes can be written to the volumes' disk before pods are evicted.
func (c *Controller) available(ctx context.Context) (int64, error) {
	if err := os.MkdirAll(c.cfg.Local.Dir, 0o711); err != nil {
		return 0, err
	}
	if err := directory.Probe(c.cfg.Local.Dir); err != nil {
		return 0, fmt.Errorf("check %s: %w", c.cfg.Local.Dir, err)
	}
	disk, err := runtime.DiskOf(c.cfg.Local.Dir)
	if err != nil {
		return 0, err
	}
	return max(0, disk.Available-c.cfg.Reserve(ctx, disk)), nil
}

// unused returns by how many bytes the volumes may still grow.
func (c *Controller) unused(ctx context.Context) (sum int64) {
	for _, pv := range c.cfg.Volumes.List() {
		// A volume that does not exist yet, or cannot be measured, counts with its whole size.
		used, _ := c.cfg.Local.Measure(ctx, driver.Volume{Handle: pv.Spec.CSI.VolumeHandle}, "")
		sum += max(0, volumebinding.Size(pv.Spec.Capacity)-used.Used)
	}
	return sum
}
