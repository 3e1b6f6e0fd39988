package objects_test

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Client-side kubectl apply compares claim templates as a whole, so they are stored without defaults.
func TestAppliedClaimTemplatesGetNoDefaults(t *testing.T) {
	s, _ := objectstest.New(t)
	const set = `, namespace: default, annotations: {kubectl.kubernetes.io/last-applied-configuration: "{}"}}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}},
		volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}`
	shown := func(name string) string {
		put(t, s, "statefulset", `{metadata: {name: `+name+set)
		stored, err := s.Get(admin, target(t, s, "statefulset", name), "")
		if err != nil {
			t.Fatal(err)
		}
		text, err := stored.AppendJSON(nil)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	const claim = `"volumeClaimTemplates":[{"kind":"PersistentVolumeClaim","apiVersion":"v1","metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}`
	if text := shown("new"); !strings.Contains(text, claim+`}}]`) {
		t.Errorf("stored as %s", text)
	}
}

// Below its feature level, a field is rejected, unless the stored object has it.
func TestNewFieldsNeedTheirLevel(t *testing.T) {
	s, replica := objectstest.NewOver(t, objectstest.NewReplicaAtFloor())
	to := target(t, s, "deployment", "web")
	kind := *to.Kind
	kind.ValidateLevel = func(obj registry.Object, current uint32) (errs field.ErrorList) {
		for i, c := range obj.(*appsv1.Deployment).Spec.Template.Spec.Containers {
			path := field.NewPath("containers").Index(i)
			if c.Stdin && current < level.Max {
				errs = append(errs, field.Forbidden(path.Child("stdin"), ""))
			}
			if c.TTY && current < level.Max {
				errs = append(errs, field.Forbidden(path.Child("tty"), ""))
			}
		}
		return errs
	}
	to.Kind = &kind
	with := func(containers string) registry.Object {
		return manifest(t, to, `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [`+containers+`]}}`)
	}
	const old, both = `{name: c, image: i, stdin: true}`, `{name: c, image: i, stdin: true, tty: true}`
	_, err := s.Create(admin, to, with(old), false)
	if !strings.Contains(fmt.Sprint(err), "containers[0].stdin: Forbidden: not supported until") {
		t.Errorf("created by a user: %v", err)
	}
	manager := objectstest.As(pki.Identity{User: pki.UserControllerManager})
	if _, err := s.Create(manager, to, with(old), false); err != nil {
		t.Fatalf("copied from a template: %v", err)
	}
	if _, err := s.Update(admin, to, with(`{name: first, image: i}, `+old), false); err != nil {
		t.Errorf("with the field as before: %v", err)
	}
	_, err = s.Update(admin, to, with(both), false)
	if text := fmt.Sprint(err); !strings.Contains(text, "tty: Forbidden") || strings.Contains(text, "stdin") {
		t.Errorf("with another field: %v", err)
	}
	if err := replica.Raise(level.Max); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Update(admin, to, with(both), false); err != nil {
		t.Errorf("after the raise: %v", err)
	}
}

func manifest(t *testing.T, to objects.Target, spec string) registry.Object {
	t.Helper()
	obj := to.Kind.New()
	if err := yaml.UnmarshalStrict([]byte(`{metadata: {name: `+to.Name+`, namespace: default}, spec: {`+spec+`}}`), obj); err != nil {
		t.Fatal(err)
	}
	return obj
}
