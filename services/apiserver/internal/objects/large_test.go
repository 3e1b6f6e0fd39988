package objects_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// What would be too large only because of who set which of its fields is stored without
// telling so, unless it is applied, as Kubernetes does
// (endpoints/handlers: isTooLargeError).
func TestManagedFieldsThatAreTooLarge(t *testing.T) {
	s, _ := objectstest.New(t)
	const keys = 1900 // nearly half a megabyte
	large := configMap("a", keysOf("x", keys))
	large.APIVersion, large.Kind = "v1", "ConfigMap"
	manifest, err := json.Marshal(large)
	if err != nil {
		t.Fatal(err)
	}
	on := target(t, s, "ConfigMap", "a")
	for i := 0; err == nil; i++ {
		if i > 20 {
			t.Fatal("nothing is too large")
		}
		ctx := objects.WithManager(objectstest.As(pki.AdminIdentity()), fmt.Sprint("manager-", i))
		_, err = s.Patch(ctx, on, objects.Patch{Type: apply, Data: manifest, Force: true}, false)
	}
	if !apierrors.IsRequestEntityTooLargeError(err) {
		t.Fatal(err)
	}
	before := metaOf(t, s, on)
	if len(before.GetManagedFields()) < 5 {
		t.Fatalf("%d managers", len(before.GetManagedFields()))
	}
	more, err := json.Marshal(configMap("a", keysOf("y", keys)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Patch(objectstest.As(pki.AdminIdentity()), on, objects.Patch{Type: merge, Data: more}, false); err != nil {
		t.Fatal(err)
	}
	after := metaOf(t, s, on)
	if len(after.GetManagedFields()) != 0 || after.GetResourceVersion() == before.GetResourceVersion() {
		t.Errorf("%d managers at revision %s", len(after.GetManagedFields()), after.GetResourceVersion())
	}
}

// keysOf are so many long keys.
func keysOf(letter string, keys int) map[string]string {
	data := make(map[string]string, keys)
	for i := range keys {
		data[fmt.Sprintf("%s%d", strings.Repeat(letter, 245), i)] = ""
	}
	return data
}

// metaOf returns the metadata of an object as it is stored.
func metaOf(t *testing.T, s *objects.Service, on objects.Target) *metav1.ObjectMeta {
	t.Helper()
	stored, err := s.Get(objectstest.As(pki.AdminIdentity()), on, "")
	if err != nil {
		t.Fatal(err)
	}
	meta, err := stored.Meta()
	if err != nil {
		t.Fatal(err)
	}
	meta.ResourceVersion = stored.ResourceVersion()
	return meta
}

// A dry run refuses what is too large to be stored together, as the real one does.
func TestTransactionsThatAreTooLarge(t *testing.T) {
	s, _ := objectstest.New(t)
	var all []objects.Change
	for i := range 9 {
		data := map[string]string{"a": strings.Repeat("x", 1_000_000)}
		all = append(all, objects.Change{Target: target(t, s, "ConfigMap", ""), Create: configMap(fmt.Sprint("a", i), data)})
	}
	for _, dryRun := range []bool{true, false} {
		if _, err := s.Transact(admin, all, dryRun); !apierrors.IsRequestEntityTooLargeError(err) {
			t.Errorf("dry run %v: %v", dryRun, err)
		}
		if _, err := s.Transact(admin, all[:8], true); err != nil {
			t.Error(err)
		}
	}
}

// An object that is larger than a REST request can still be patched and deleted.
func TestObjectSize(t *testing.T) {
	s, _ := objectstest.New(t)
	pod := labelledPod("large", nil)
	pod.Spec.Containers[0].Args = []string{strings.Repeat("x", 8<<20)}
	if _, err := s.Create(admin, target(t, s, "Pod", ""), pod, false); !apierrors.IsRequestEntityTooLargeError(err) {
		t.Errorf("create: %.200v", err)
	}
	pod.Spec.Containers[0].Args = []string{strings.Repeat("x", 7<<20)}
	create(t, s, "Pod", pod)
	on := target(t, s, "Pod", "large")
	if _, err := s.Patch(admin, on, objects.Patch{Type: merge, Data: []byte(`{"metadata":{"annotations":{"a":"b"}}}`)}, false); err != nil {
		t.Errorf("patch: %.200v", err)
	}
	if _, err := s.Delete(admin, on, metav1.DeleteOptions{}); err != nil {
		t.Errorf("delete: %.200v", err)
	}
}

// A CRD without descriptions fits into etcd as JSON, although its protobuf encoding would not.
func TestLargeCRD(t *testing.T) {
	s, _ := objectstest.New(t)
	properties := map[string]apiextensionsv1.JSONSchemaProps{}
	for i := range 36_000 {
		properties[fmt.Sprint("f", i)] = apiextensionsv1.JSONSchemaProps{Type: "string"}
	}
	crd := &apiextensionsv1.CustomResourceDefinition{
		Name: "workflows.example.com",
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: "example.com", Scope: apiextensionsv1.NamespaceScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "workflows", Kind: "Workflow"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1", Served: true, Storage: true,
				Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", Properties: properties}}}},
		},
	}
	const etcdLimit = 1536 << 10
	if asJSON, err := json.Marshal(crd); err != nil || len(asJSON) > etcdLimit || crd.Size() <= etcdLimit {
		t.Fatalf("%d bytes as JSON and %d as protobuf: %v", len(asJSON), crd.Size(), err)
	}
	kind, _ := s.Kinds().ByKind(apiextensionsv1.SchemeGroupVersion.WithKind("CustomResourceDefinition"))
	if _, err := s.Create(admin, objects.Target{Kind: kind}, crd, false); err != nil {
		t.Errorf("%.200v", err)
	}
}

func dataPatch(first, count int, value string) objects.Patch {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = fmt.Sprintf(`"l%06d":%s`, first+i, value)
	}
	return objects.Patch{Type: merge, Data: []byte(`{"data":{` + strings.Join(keys, ",") + `}}`)}
}

// Only the control plane and earlier releases can store an object that exceeds the limits.
func TestPatchesCannotGrowAnObjectPastTheLimits(t *testing.T) {
	s, _ := objectstest.New(t)
	untracked := configMap("a", nil)
	untracked.Finalizers, untracked.ManagedFields = []string{"example.com/a"}, []metav1.ManagedFieldsEntry{{}}
	create(t, s, "ConfigMap", untracked)
	on := target(t, s, "ConfigMap", "a")
	patch := func(ctx context.Context, patch objects.Patch) error {
		_, err := s.Patch(ctx, on, patch, false)
		return err
	}
	if err := patch(admin, dataPatch(0, 49_000, `""`)); err != nil {
		t.Fatal(err)
	}
	more := dataPatch(49_000, 2000, `""`)
	if err := patch(admin, more); !apierrors.IsRequestEntityTooLargeError(err) || !strings.Contains(err.Error(), "50000 keys") {
		t.Fatalf("51,000 keys: %v", err)
	}
	if err := patch(access.AsServer(t.Context(), "server", ""), more); err != nil {
		t.Fatal(err)
	}
	if err := patch(admin, dataPatch(0, 1, "null")); err != nil {
		t.Errorf("remove a key: %v", err)
	}
	if _, err := s.Delete(admin, on, metav1.DeleteOptions{}); err != nil {
		t.Errorf("delete: %v", err)
	}
	finalize := objects.Patch{Type: types.JSONPatchType, Data: []byte(`[{"op":"remove","path":"/metadata/finalizers"}]`)}
	if err := patch(admin, finalize); err != nil {
		t.Errorf("remove the finalizer: %v", err)
	}
	if _, err := s.Get(admin, on, ""); !apierrors.IsNotFound(err) {
		t.Errorf("after the deletion: %v", err)
	}
}
