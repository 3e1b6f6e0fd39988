package sdk

import (
	"fmt"
	"reflect"
	"strings"
	"sync"

	"google.golang.org/protobuf/types/known/anypb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/sdk/exchange"
)

// typeURLPrefix precedes the message name in an Any.
const typeURLPrefix = "type.googleapis.com/"

// Object is a pointer to a built-in Kubernetes type, such as *corev1.Pod.
type Object interface {
	AnyObject
	Marshaler
}

// AnyObject is an [Object], or a pointer to a type registered with [RegisterTypes], such as *toyv1.Toy.
type AnyObject interface {
	runtime.Object
	metav1.Object
}

// Marshaler is implemented by all types that have Kubernetes' generated protobuf encoding.
type Marshaler interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// TypeName returns the Kubernetes protobuf message name of an object, such as "k8s.io.api.core.v1.Pod". For
// all types of k8s.io/api and k8s.io/apimachinery, this is the Go import path and type name, with dots for
// slashes. For a custom resource, it is the [CustomType].
func TypeName(obj any) string {
	return strings.TrimPrefix(urlOf(obj), typeURLPrefix)
}

// urlOf returns the type URL of a value. An unstructured object's URL comes from its apiVersion and kind.
func urlOf(obj any) string {
	if u, ok := obj.(*unstructured.Unstructured); ok && u != nil {
		return typeURLPrefix + typeOfKind(u.GroupVersionKind())
	}
	return typeURL(reflect.TypeOf(obj))
}

// TypeNameOf returns the [TypeName] of type T.
func TypeNameOf[T any]() string {
	return typeName(reflect.TypeFor[T]())
}

// typeURLs caches type URLs by reflect.Type.
var typeURLs sync.Map

// protoNames converts a Go import path to a protobuf package name.
var protoNames = strings.NewReplacer("/", ".", "-", "_")

func typeName(t reflect.Type) string {
	return strings.TrimPrefix(typeURL(t), typeURLPrefix)
}

func typeURL(t reflect.Type) string {
	if t == nil {
		return ""
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if url, ok := typeURLs.Load(t); ok {
		return url.(string)
	}
	url, _ := typeURLs.LoadOrStore(t, typeURLPrefix+protoNames.Replace(t.PkgPath())+"."+t.Name())
	return url.(string)
}

// NewObject returns a new empty object. T must be a pointer type.
func NewObject[T Marshaler]() T { return blank[T]() }

func blank[T any]() T { return reflect.New(reflect.TypeFor[T]().Elem()).Interface().(T) }

// Encode encodes an object as an Any.
func Encode(obj Marshaler) (*anypb.Any, error) { return encode(obj) }

func encode(obj any) (*anypb.Any, error) {
	if v := reflect.ValueOf(obj); !v.IsValid() || v.Kind() != reflect.Pointer || v.IsNil() {
		return nil, fmt.Errorf("encode %T: not a pointer to an object", obj)
	}
	url := urlOf(obj)
	raw, err := marshal(obj, url)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", strings.TrimPrefix(url, typeURLPrefix), err)
	}
	return &anypb.Any{TypeUrl: url, Value: raw}, nil
}

func marshal(obj any, url string) ([]byte, error) {
	if isCustom(url) {
		return marshalCustom(obj.(AnyObject))
	}
	switch obj := obj.(type) {
	case Marshaler:
		return obj.Marshal()
	case *unstructured.Unstructured:
		return marshalKnown(obj, url)
	}
	return nil, errUnregistered
}

// Decode decodes an object from an Any. It fails if the object is not of type T.
func Decode[T Marshaler](a *anypb.Any) (T, error) { return unwrap[T](a) }

// unwrap is Decode without the type constraint.
func unwrap[T any](a *anypb.Any) (T, error) { return decode[T](objectOf(a)) }

func objectOf(a *anypb.Any) exchange.Object {
	return exchange.Object{TypeURL: a.GetTypeUrl(), Parts: [2][]byte{a.GetValue()}}
}

func decode[T any](o exchange.Object) (T, error) {
	obj := blank[T]()
	if err := decodeInto(o, obj); err != nil {
		var none T
		return none, err
	}
	return obj, nil
}

// decodeInto decodes o into an empty object, which must be unstructured or have the type of o.
func decodeInto(o exchange.Object, obj any) error {
	got := strings.TrimPrefix(o.TypeURL, typeURLPrefix)
	want := typeName(reflect.TypeOf(obj))
	if o.TypeURL == "" {
		return fmt.Errorf("decode %s: the response contains no object", want)
	}
	if u, ok := obj.(*unstructured.Unstructured); ok {
		if err := unmarshalAny(o, u); err != nil {
			return fmt.Errorf("decode %s: %w", got, err)
		}
		return nil
	}
	if got != want {
		return fmt.Errorf("decode %s: the response contains a %s", want, got)
	}
	if err := unmarshal(o, obj); err != nil {
		return fmt.Errorf("decode %s: %w", want, err)
	}
	return nil
}

func unmarshal(o exchange.Object, obj any) error {
	if isCustom(o.TypeURL) {
		return unmarshalCustom(o, obj.(AnyObject))
	}
	m, ok := obj.(Marshaler)
	if !ok {
		return fmt.Errorf("%T has no protobuf encoding", obj)
	}
	for _, part := range o.Parts {
		if err := m.Unmarshal(part); err != nil {
			return err
		}
	}
	return nil
}
