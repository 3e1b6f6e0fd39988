package sdk

import (
	"fmt"
	"runtime"
	"sync"
	"weak"

	"google.golang.org/protobuf/types/known/anypb"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk/internal/dedup"
)

const podType, nodeType = "k8s.io.api.core.v1.Pod", "k8s.io.api.core.v1.Node"

// Shared deduplicates pods and nodes between the informers of several clients in one process. These objects
// make up most of the caches of a large cluster. They are cached without metadata.managedFields; updating
// such an object leaves that field unchanged on the server. The replicas of a workload also share their equal
// fields.
//
// Shared holds only weak references to the objects, so those that no informer holds are garbage collected.
type Shared struct {
	once sync.Once
	// objects is a *sharedObjects. If Client led to that type, every package that uses a Client would compile the
	// methods of its generic fields again.
	objects any
}

func objectsOf(s *Shared) *sharedObjects {
	s.once.Do(func() { s.objects = new(sharedObjects) })
	return s.objects.(*sharedObjects)
}

type sharedObjects struct {
	pods  versions[corev1.Pod]
	nodes versions[corev1.Node]

	decoding sync.Mutex // held from the lookup of a version until it is stored, so that it is decoded once
	decoder  dedup.Decoder
}

// Object returns the instance to cache for obj: another informer's instance of the same version, or else
// obj itself. Neither may be modified afterwards.
func (s *Shared) Object(obj AnyObject) AnyObject {
	switch o := obj.(type) {
	case *corev1.Pod:
		o.ManagedFields = nil
		return objectsOf(s).pods.one(version{o.UID, o.ResourceVersion}, o)
	case *corev1.Node:
		o.ManagedFields = nil
		return objectsOf(s).nodes.one(version{o.UID, o.ResourceVersion}, o)
	}
	return obj
}

// decode returns the shared instance of an encoded pod or node, and nil for other types.
func (s *Shared) decode(encoded *anypb.Any, resourceVersion string) (AnyObject, error) {
	switch o := objectsOf(s); encoded.GetTypeUrl() {
	case typeURLPrefix + podType:
		return decodeOnce(s, &o.pods, o.decoder.Pod, encoded.GetValue(), resourceVersion)
	case typeURLPrefix + nodeType:
		return decodeOnce(s, &o.nodes, o.decoder.Node, encoded.GetValue(), resourceVersion)
	}
	return nil, nil
}

func decodeOnce[T any](s *Shared, known *versions[T], decode func([]byte) (*T, error), raw []byte, resourceVersion string) (AnyObject, error) {
	decoding := &objectsOf(s).decoding
	decoding.Lock()
	defer decoding.Unlock()
	if have := known.get(version{dedup.UID(raw), resourceVersion}); have != nil {
		return any(have).(AnyObject), nil
	}
	obj, err := decode(raw)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", TypeNameOf[T](), err)
	}
	return s.Object(any(obj).(AnyObject)), nil
}

type version struct {
	uid             types.UID
	resourceVersion string
}

type versions[T any] struct {
	mu    sync.Mutex
	known map[version]weak.Pointer[T]
}

// get returns the canonical instance of a version, or nil.
func (v *versions[T]) get(of version) *T {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.known[of].Value()
}

// one returns the canonical instance of a version.
func (v *versions[T]) one(of version, obj *T) *T {
	v.mu.Lock()
	defer v.mu.Unlock()
	if have := v.known[of].Value(); have != nil {
		return have
	}
	if v.known == nil {
		v.known = map[version]weak.Pointer[T]{}
	}
	v.known[of] = weak.Make(obj)
	runtime.AddCleanup(obj, v.forget, of)
	return obj
}

// forget removes a garbage-collected version, unless it has been added again since.
func (v *versions[T]) forget(of version) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.known[of].Value() == nil {
		delete(v.known, of)
	}
}
