package sdktest

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/musterhq/muster/internal/model/level"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// verbs are the verbs that the fake supports for every kind.
var verbs = []string{"create", "delete", "get", "list", "patch", "update", "watch"}

// clusterWide lists the cluster-scoped kinds that tests use.
var clusterWide = []string{
	"k8s.io.api.core.v1.Node", "k8s.io.api.core.v1.Namespace", "k8s.io.api.core.v1.PersistentVolume",
	"k8s.io.api.storage.v1.StorageClass", "k8s.io.api.storage.v1.CSIDriver", "k8s.io.api.storage.v1.CSINode",
	"k8s.io.api.storage.v1.VolumeAttachment", "k8s.io.api.storage.v1.VolumeAttributesClass",
	"k8s.io.api.resource.v1.DeviceClass", "k8s.io.api.resource.v1.DeviceTaintRule", "k8s.io.api.resource.v1.ResourceSlice",
}

// unserved is the set of types passed to Cluster.Unserve.
type unserved struct {
	mu    sync.Mutex
	types []string
}

func (u *unserved) set(types []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.types = types
}

func (u *unserved) has(typ string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Contains(u.types, typ)
}

// check returns a real server's error for a type that is not served.
func (u *unserved) check(typ string) error {
	if !u.has(typ) {
		return nil
	}
	err := apierrors.NewBadRequest(fmt.Sprintf("objects of type %q are not served", typ))
	err.ErrStatus.Details = &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: "TypeNotServed"}}}
	return Refuse(err)
}

// Kinds lists the v1 kinds in client-go's scheme.
func (s *service) Kinds(context.Context, *apiv1.KindsRequest) (*apiv1.KindsResponse, error) {
	out := &apiv1.KindsResponse{FeatureLevel: level.Max}
	served := map[schema.GroupKind]bool{}
	for _, typ := range slices.Sorted(maps.Keys(knownTypes())) {
		obj, _ := blank(typ)
		gvks, _, err := scheme.Scheme.ObjectKinds(obj)
		if err != nil || gvks[0].Version != "v1" || !reflect.ValueOf(obj).Elem().FieldByName("ObjectMeta").IsValid() ||
			served[gvks[0].GroupKind()] || s.unserved.has(typ) {
			continue
		}
		served[gvks[0].GroupKind()] = true
		out.Kinds = append(out.Kinds, &apiv1.Kind{
			Type: typ, Group: gvks[0].Group, Version: gvks[0].Version, Kind: gvks[0].Kind, Resource: resource(typ).Resource,
			Namespaced: !slices.Contains(clusterWide, typ), Verbs: verbs,
		})
	}
	return out, nil
}

// asRequested returns the whole object or only its metadata.
func asRequested(obj sdk.Object, metadataOnly bool) sdk.Object {
	if obj == nil || !metadataOnly {
		return obj
	}
	meta := obj.(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta)
	return &metav1.PartialObjectMetadata{ObjectMeta: *meta}
}
