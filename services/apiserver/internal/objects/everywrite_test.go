package objects_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/catalog"
)

// witness is a hook that keeps the object and options of the last request as JSON.
type witness struct {
	mutating, validating string
	change               func(registry.Object) // may be nil
	verdict              error
}

func (w *witness) Defined(admission.View) bool { return true }

func (w *witness) Admit(_ context.Context, r *admission.Request) error {
	seen, err := json.Marshal([]any{r.Object, r.Options})
	w.mutating = string(seen)
	if w.change == nil {
		return err
	}
	changed := r.Object.DeepCopyObject().(registry.Object)
	w.change(changed)
	return r.Replace(r.Kind, changed)
}

func (w *witness) Check(_ context.Context, r *admission.Request) error {
	seen, err := json.Marshal([]any{r.Object, r.Options})
	w.validating = string(seen)
	return errors.Join(err, w.verdict)
}

// witnessed returns a service with the hook, and with a ServiceAccount, a pod and a Node that are named a.
func witnessed(t *testing.T) (*objects.Service, *witness) {
	t.Helper()
	hook := &witness{}
	issue := func(_ context.Context, account objects.Target, obj registry.Object) (registry.Object, error) {
		obj.SetName(account.Name)
		obj.(*authenticationv1.TokenRequest).Status.Token = "secret"
		return obj, nil
	}
	_, replica := objectstest.New(t)
	s, err := objects.New(objects.Config{
		Kinds: catalog.New(registry.Options{}), Replica: replica, Admission: admission.Options{Hooks: []admission.Hook{hook}},
		VirtualHandlers: map[string]objects.VirtualHandler{"serviceaccounts/token": issue},
	})
	if err != nil {
		t.Fatal(err)
	}
	meta := metav1.ObjectMeta{Name: "a"}
	create(t, s, "ServiceAccount", &corev1.ServiceAccount{ObjectMeta: meta})
	create(t, s, "Node", &corev1.Node{ObjectMeta: meta})
	create(t, s, "Pod", &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "a", Image: "a"}}}})
	return s, hook
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %s", text, part)
		}
	}
}

func TestHooksSeeTokenRequestsWithoutTheToken(t *testing.T) {
	s, hook := witnessed(t)
	to := target(t, s, "ServiceAccount", "a")
	to.Subresource = "token"
	issued, err := s.Create(admin, to, &authenticationv1.TokenRequest{}, true)
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, string(issued.Value), "secret")
	wantParts(t, hook.mutating, `"metadata":{"namespace":"default"}`, `"expirationSeconds":3600`, `"dryRun":["All"]`)
	wantParts(t, hook.validating, `"name":"a","namespace":"default","uid":"`, `"creationTimestamp":"`, `"token":""`)
	if _, err := s.Create(admin, to, &authenticationv1.TokenRequest{UID: "x"}, false); !apierrors.IsConflict(err) {
		t.Errorf("another UID: %v", err)
	} else {
		wantParts(t, err.Error(), "TokenRequest.authentication.k8s.io")
	}
	hook.verdict = errors.New("denied")
	issued, err = s.Create(admin, to, &authenticationv1.TokenRequest{}, false)
	if err == nil || issued.Value != nil {
		t.Errorf("a denied request returned %q", issued.Value)
	}
}

func TestActionsMatchTheirURL(t *testing.T) {
	s, hook := witnessed(t)
	to := target(t, s, "Pod", "a")
	for _, test := range []struct {
		subresource string
		meta        metav1.ObjectMeta
		want        metav1.StatusReason
	}{
		{"eviction", metav1.ObjectMeta{Name: "a", UID: "x"}, ""},
		{"eviction", metav1.ObjectMeta{Name: "a", Namespace: "b"}, metav1.StatusReasonBadRequest},
		{"binding", metav1.ObjectMeta{}, ""},
		{"binding", metav1.ObjectMeta{Name: "b"}, metav1.StatusReasonBadRequest},
		{"binding", metav1.ObjectMeta{Name: "a", ResourceVersion: "1"}, metav1.StatusReasonConflict},
	} {
		to.Subresource, hook.validating = test.subresource, ""
		var action registry.Object = &policyv1.Eviction{ObjectMeta: test.meta}
		if test.subresource == "binding" {
			action = &corev1.Binding{ObjectMeta: test.meta, Target: corev1.ObjectReference{Name: "a"}}
		}
		if _, err := s.Create(admin, to, action, true); apierrors.ReasonForError(err) != test.want {
			t.Errorf("%+v: %v", test, err)
		}
		if test.want == "" {
			wantParts(t, hook.validating, `"metadata":{"name":"a","namespace":"default"}`)
		}
	}
}

func TestHooksSeeDefaultsAndSentOptions(t *testing.T) {
	s, hook := witnessed(t)
	ctx := objects.WithOptions(admin, "agent", objects.SentOptions{FieldValidation: "Strict"})
	for _, test := range []struct{ kind, name, patch, want string }{
		{"Namespace", "default", `{"status": null}`, `"phase":"Active"`},
		{"Node", "a", `{"status": {"capacity": {"cpu": "0.0001"}}}`, `"capacity":{"cpu":"1m"},"allocatable":{"cpu":"1m"}`},
		{"Node", "a", `{"metadata": {"generateName": "b"}}`, `"generateName":"b"`},
		{"Pod", "a", `{"status": {"podIP": "10.244.0.9"}}`, `"podIPs":[{"ip":"10.244.0.9"}]`},
		{"Pod", "a", `{"status": {"containerStatuses": [{"name": "a", "allocatedResources": {"cpu": "0.0001"}}]}}`, `"cpu":"1m"`},
	} {
		to := target(t, s, test.kind, test.name)
		to.Subresource = "status"
		if _, err := s.Patch(ctx, to, objects.Patch{Type: types.MergePatchType, Data: []byte(test.patch)}, false); err != nil {
			t.Errorf("%s: %v", test.patch, err)
		}
		wantParts(t, hook.mutating, test.want, `"apiVersion":"meta.k8s.io/v1","fieldValidation":"Strict"}`)
	}
}

func TestMutatingHooksSeeStorageProtection(t *testing.T) {
	s, hook := witnessed(t)
	to := target(t, s, "pvc", "")
	claim, err := read(t, to.Kind, `{metadata: {name: a}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`, codec.Strict)
	if err != nil {
		t.Fatal(err)
	}
	create(t, s, "pvc", claim)
	wantParts(t, hook.mutating, `"finalizers":["kubernetes.io/pvc-protection"]`)
}

func TestMetadataIsRepaired(t *testing.T) {
	s, hook := witnessed(t)
	owner := metav1.OwnerReference{APIVersion: "v1", Kind: "Pod", Name: "a", UID: "a", Controller: new(true)}
	hook.change = func(obj registry.Object) {
		obj.SetOwnerReferences(append(obj.GetOwnerReferences(), owner))
		obj.GetManagedFields()[0].Operation = "unknown"
	}
	for _, write := range []func(context.Context, objects.Target, registry.Object, bool) (objects.Stored, error){s.Create, s.Update} {
		var warnings string
		sent := configMap("a", nil)
		sent.OwnerReferences = []metav1.OwnerReference{owner, owner}
		ctx := objects.WithWarnings(admin, func(text string) { warnings += text })
		stored, err := write(ctx, target(t, s, "ConfigMap", ""), sent, false)
		if err != nil {
			t.Fatal(err)
		}
		if got := decode[*corev1.ConfigMap](t, stored); len(got.OwnerReferences) != 1 || len(got.ManagedFields) != 1 {
			t.Errorf("stored %+v", got.ObjectMeta)
		}
		wantParts(t, warnings, "duplicate entries;", "duplicate entries after mutating", "managedFields was in an invalid state")
	}
}
