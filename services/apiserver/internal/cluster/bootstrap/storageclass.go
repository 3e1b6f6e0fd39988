package bootstrap

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	// annotationStorage is set on the kube-system namespace once the class has been created. A class that an
	// administrator changes or deletes is not restored.
	annotationStorage = "muster.io/default-storage-class"
)

// ensureStorageClass creates the local StorageClass once in a cluster's lifetime. It becomes the default
// unless another default exists.
func (c *Controller) ensureStorageClass(ctx context.Context) error {
	if c.stored || c.config.LocalStorage == nil || !c.config.LocalStorage() {
		return nil
	}
	system, err := c.target(&corev1.Namespace{Name: "kube-system"})
	if err != nil {
		return err
	}
	namespace, err := read[*corev1.Namespace](ctx, c, system)
	if err != nil {
		return err
	}
	if _, made := namespace.Annotations[annotationStorage]; made {
		c.stored = true
		return nil
	}
	classes, err := c.target(&storagev1.StorageClass{})
	if err != nil {
		return err
	}
	class, err := c.localClass(ctx, classes)
	if err != nil {
		return err
	}
	namespace = namespace.DeepCopyObject().(*corev1.Namespace)
	metav1.SetMetaDataAnnotation(&namespace.ObjectMeta, annotationStorage, volumebinding.LocalClass)
	changes := []objects.Change{{Target: system, Update: namespace}}
	if class != nil {
		changes = append(changes, objects.Change{Target: classes, Create: class})
	}
	if _, err := c.config.Objects.Transact(ctx, changes, false); err != nil {
		return fmt.Errorf("create storage class %s: %w", volumebinding.LocalClass, err)
	}
	c.stored = true
	return nil
}

// localClass returns the class to create, or nil if one with that name exists.
func (c *Controller) localClass(ctx context.Context, t objects.Target) (*storagev1.StorageClass, error) {
	named := t
	named.Name = volumebinding.LocalClass
	if _, err := read[*storagev1.StorageClass](ctx, c, named); !apierrors.IsNotFound(err) {
		return nil, err
	}
	class := &storagev1.StorageClass{
		Name:                 volumebinding.LocalClass,
		Provisioner:          volumebinding.LocalProvisioner,
		ReclaimPolicy:        ptr.To(corev1.PersistentVolumeReclaimDelete),
		VolumeBindingMode:    ptr.To(storagev1.VolumeBindingWaitForFirstConsumer),
		AllowVolumeExpansion: new(true),
	}
	others, err := c.config.Objects.List(ctx, t, objects.ListOptions{})
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(others.Items, isDefault) {
		class.Annotations = map[string]string{volumebinding.AnnotationDefault: "true"}
	}
	return class, nil
}

func isDefault(s objects.Stored) bool {
	obj, err := s.Decode()
	return err == nil && volumebinding.IsDefault(obj)
}

func read[T registry.Object](ctx context.Context, c *Controller, t objects.Target) (T, error) {
	var none T
	stored, err := c.config.Objects.Get(ctx, t, "")
	if err != nil {
		return none, err
	}
	obj, err := stored.Decode()
	if err != nil {
		return none, err
	}
	return obj.(T), nil
}
