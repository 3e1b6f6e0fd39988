package volumesnapshot

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

// annotationClass, on the kube-system namespace, is the UID of the CRD for which the class has been created. A
// class that an administrator changes or deletes is not restored.
const annotationClass = "muster.io/default-snapshot-class"

// ensureClass creates the VolumeSnapshotClass "local" once for each installation of its CRD.
func (s *served) ensureClass(ctx context.Context, _ controller.Request) (time.Duration, error) {
	crd, ok := s.crds.Get("", classCRD)
	if !ok || crd.DeletionTimestamp != nil {
		return 0, nil
	}
	system, err := sdk.Get[*corev1.Namespace](ctx, s.cfg.Client, "", metav1.NamespaceSystem)
	if err != nil || system.Annotations[annotationClass] == string(crd.UID) {
		return 0, err
	}
	metav1.SetMetaDataAnnotation(&system.ObjectMeta, annotationClass, string(crd.UID))
	var tx sdk.Transaction
	tx.Update(system)
	if _, exists := s.classes.Get("", volumebinding.LocalClass); !exists {
		class := &snapshotv1.VolumeSnapshotClass{
			Name:   volumebinding.LocalClass,
			Driver: volumebinding.LocalDriver, DeletionPolicy: snapshotv1.VolumeSnapshotContentDelete,
		}
		if len(defaults(s.classes.List())) == 0 {
			class.Annotations = map[string]string{annotationDefault: "true"}
		}
		tx.Create(class)
	}
	_, err = tx.Commit(ctx, s.cfg.Client)
	return 0, err
}

// defaults returns the default classes for local volumes. Each driver has its own default.
func defaults(classes []*snapshotv1.VolumeSnapshotClass) []*snapshotv1.VolumeSnapshotClass {
	return slices.DeleteFunc(classes, func(c *snapshotv1.VolumeSnapshotClass) bool {
		return c.Driver != volumebinding.LocalDriver || c.Annotations[annotationDefault] != "true"
	})
}

// classOf returns the class of a local volume's snapshot, or an error for the user.
func (s *served) classOf(snapshot *snapshotv1.VolumeSnapshot) (*snapshotv1.VolumeSnapshotClass, error) {
	var class *snapshotv1.VolumeSnapshotClass
	if name := snapshot.Spec.VolumeSnapshotClassName; name != nil {
		class, _ = s.classes.Get("", *name)
		if class == nil {
			return nil, fmt.Errorf("VolumeSnapshotClass %q not found", *name)
		}
	} else if all := defaults(s.classes.List()); len(all) == 1 {
		class = all[0]
	} else {
		return nil, fmt.Errorf("the driver %s has %d default VolumeSnapshotClasses; set volumeSnapshotClassName, or annotate one class with %s=true",
			volumebinding.LocalDriver, len(all), annotationDefault)
	}
	switch {
	case class.Driver != volumebinding.LocalDriver:
		return nil, fmt.Errorf("VolumeSnapshotClass %q has the driver %s, but the volume has the driver %s", class.Name, class.Driver, volumebinding.LocalDriver)
	case len(class.Parameters) > 0:
		return nil, fmt.Errorf("VolumeSnapshotClass %q has parameters, which local volumes do not support: remove %q", class.Name, slices.Sorted(maps.Keys(class.Parameters)))
	}
	return class, nil
}

// mayBeForeign reports whether another driver could serve a snapshot whose volume is unknown.
func (s *served) mayBeForeign(snapshot *snapshotv1.VolumeSnapshot) bool {
	if name := snapshot.Spec.VolumeSnapshotClassName; name != nil {
		if class, ok := s.classes.Get("", *name); ok {
			return class.Driver != volumebinding.LocalDriver
		}
	}
	return slices.ContainsFunc(s.classes.List(), func(c *snapshotv1.VolumeSnapshotClass) bool { return c.Driver != volumebinding.LocalDriver })
}
