package apiserver_test

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// Toy is a type as controller-gen has them: JSON is all that it knows.
type Toy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              ToySpec   `json:"spec,omitempty"`
	Status            ToyStatus `json:"status,omitempty"`
}

type ToySpec struct {
	Size  int64  `json:"size"`
	Color string `json:"color,omitempty"`
}

type ToyStatus struct {
	Sold bool `json:"sold,omitempty"`
}

func (t *Toy) DeepCopyObject() runtime.Object {
	out := *t
	t.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	return &out
}

const toyDefinition = `
metadata: {name: toys.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: toys, kind: Toy}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, properties: {
      spec: {type: object, properties: {size: {type: integer, maximum: 9}, color: {type: string, default: red}}},
      status: {type: object, properties: {sold: {type: boolean}}}}}}`

// toyClient is of a server that has toys.
func toyClient(t *testing.T) (context.Context, *sdk.Client) {
	t.Helper()
	toys := runtime.NewScheme()
	toys.AddKnownTypes(schema.GroupVersion{Group: "example.com", Version: "v1"}, &Toy{})
	sdk.RegisterTypes(toys)
	ctx, c := sdkContext(t), startServer(t).sdkClient(t)
	definition := &apiextensionsv1.CustomResourceDefinition{}
	if err := yaml.Unmarshal([]byte(toyDefinition), definition); err != nil {
		t.Fatal(err)
	}
	if _, err := sdk.Create(ctx, c, definition); err != nil {
		t.Fatal(err)
	}
	return ctx, c
}

// A program's own type is read and written as those of Kubernetes are.
func TestSDKCustomTypes(t *testing.T) {
	ctx, c := toyClient(t)
	toys := informer.New[*Toy](c, informer.Options{Namespace: "default", TrackMutations: true})
	whales := make(chan *Toy, 1)
	toys.OnChange(func(old, now *Toy) {
		if old == nil && now.Name == "whale" {
			whales <- now
		}
	})
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- toys.Run(running) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("informer: %v", err)
		}
	}()
	watch := sdk.Watch[*Toy](ctx, c, sdk.WatchOptions{SendInitialEvents: true})
	defer watch.Stop()
	if _, err := watch.Next(); err != nil { // there is nothing yet
		t.Fatal(err)
	}

	bear, err := sdk.Create(ctx, c, &Toy{ObjectMeta: inDefault("bear"), Spec: ToySpec{Size: 3}, Status: ToyStatus{Sold: true}})
	if err != nil || bear.UID == "" || bear.Labels["test"] != "sdk" || bear.Spec != (ToySpec{3, "red"}) || bear.Status.Sold {
		t.Fatalf("created: %+v, %v", bear, err)
	}
	bear.Spec.Color, bear.Status.Sold = "brown", true
	if bear, err = sdk.Update(ctx, c, bear); err != nil || bear.Spec.Color != "brown" || bear.Status.Sold || bear.Generation != 2 {
		t.Errorf("updated: %+v, %v", bear, err)
	}
	bear.Status.Sold = true
	if bear, err = sdk.UpdateStatus(ctx, c, bear); err != nil || !bear.Status.Sold {
		t.Errorf("status: %+v, %v", bear, err)
	}
	if bear, err = sdk.MergePatch[*Toy](ctx, c, "default", "bear", "", map[string]any{"spec": ToySpec{Size: 4}}); err != nil || bear.Spec != (ToySpec{4, "brown"}) {
		t.Errorf("patched: %+v, %v", bear, err)
	}
	if _, err = sdk.MergePatch[*Toy](ctx, c, "default", "bear", "", map[string]any{"spec": ToySpec{Size: 10}}); !apierrors.IsInvalid(err) {
		t.Errorf("a bad patch: %v", err)
	}
	if bear, err = sdk.Apply[*Toy](ctx, c, "shop", &Toy{Namespace: "default", Name: "bear", Labels: map[string]string{"a": "b"}, Spec: ToySpec{Size: 5}}, sdk.Force()); err != nil || bear.Labels["a"] != "b" || bear.Spec.Size != 5 {
		t.Errorf("applied: %+v, %v", bear, err)
	}
	got, err := sdk.Get[*Toy](ctx, c, "default", "bear")
	if err != nil || got.ResourceVersion != bear.ResourceVersion || got.Spec != bear.Spec || !got.Status.Sold {
		t.Errorf("read: %+v, %v", got, err)
	}
	if page, err := sdk.List[*Toy](ctx, c, sdk.ListOptions{LabelSelector: "a=b"}); err != nil || len(page.Items) != 1 || page.Items[0].Spec != bear.Spec {
		t.Errorf("list: %+v, %v", page, err)
	}

	var tx sdk.Transaction
	done, err := tx.Create(&Toy{ObjectMeta: inDefault("whale"), Spec: ToySpec{Size: 9}}).Delete(bear).Commit(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	if whale, err := sdk.Stored[*Toy](done, 0); err != nil || whale.Spec != (ToySpec{9, "red"}) {
		t.Errorf("in a transaction: %+v, %v", whale, err)
	}

	for event, err := range watch.All() {
		if err != nil {
			t.Fatal(err)
		}
		if event.Type == sdk.Deleted {
			if event.Object.Name != "bear" || event.Object.Spec.Size != 5 {
				t.Errorf("watched: %+v", event.Object)
			}
			break
		}
	}
	select {
	case whale := <-whales:
		if whale.Spec.Size != 9 || len(toys.CheckUnmodified()) > 0 {
			t.Errorf("cached: %+v", whale)
		}
	case <-ctx.Done():
		t.Error("the informer saw no whale")
	}
}

// A program without the type has unstructured objects, of Kubernetes' own kinds too.
func TestSDKDynamic(t *testing.T) {
	ctx, c := toyClient(t)
	kind := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Toy"}
	bear, err := sdk.DynamicOf(c, kind).Apply(ctx, "shop", []byte("metadata: {namespace: default, name: bear}\nspec: {size: 3}"))
	if err != nil || bear.GroupVersionKind() != kind || bear.GetUID() == "" {
		t.Fatalf("applied: %v, %v", bear, err)
	}
	bear.Object["spec"].(map[string]any)["size"] = int64(4)
	if bear, err = sdk.Update(ctx, c, bear); err != nil {
		t.Fatal(err)
	}
	page, err := sdk.DynamicOf(c, kind).List(ctx, sdk.ListOptions{})
	if err != nil || len(page.Items) != 1 || page.Items[0].Object["spec"].(map[string]any)["size"] != int64(4) {
		t.Errorf("list: %v, %v", page, err)
	}
	typed, err := sdk.Get[*Toy](ctx, c, "default", "bear")
	if err != nil || typed.Spec != (ToySpec{4, "red"}) {
		t.Errorf("typed: %+v, %v", typed, err)
	}
	if err := sdk.DynamicOf(c, kind).Delete(ctx, "default", "bear", sdk.DeleteOptions{UID: bear.GetUID()}); err != nil {
		t.Error(err)
	}

	sdk.RegisterTypes(scheme.Scheme)
	maps := sdk.DynamicOf(c, corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	if _, err := sdk.Create(ctx, c, &corev1.ConfigMap{ObjectMeta: inDefault("a"), Data: map[string]string{"k": "v"}}); err != nil {
		t.Fatal(err)
	}
	a, err := maps.Patch(ctx, "default", "a", "", types.MergePatchType, []byte(`{"data":{"l":"w"}}`))
	if err != nil || a.GetKind() != "ConfigMap" || a.Object["data"].(map[string]any)["l"] != "w" {
		t.Errorf("a ConfigMap: %v, %v", a, err)
	}
	a.Object["data"] = map[string]any{"m": "x"}
	if a, err = sdk.Update(ctx, c, a); err != nil || len(a.Object["data"].(map[string]any)) != 1 {
		t.Errorf("a ConfigMap: %v, %v", a, err)
	}
}
