package objects_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// editor is admission that knows books as v1 only, and adds pages to them.
type editor struct{ saw []string }

func (*editor) Defined(admission.View) bool { return true }

func (e *editor) look(r *admission.Request) (*registry.Kind, registry.Unstructured, error) {
	rule := admissionregistrationv1.NamedRuleWithOperations{
		Operations: []admissionregistrationv1.OperationType{"*"},
		APIGroups:  []string{"example.com"}, APIVersions: []string{"v1"}, Resources: []string{"books"}}
	k, err := (&admission.Matcher{Rules: []admissionregistrationv1.NamedRuleWithOperations{rule}}).Match(r)
	if k == nil || err != nil {
		return nil, nil, err
	}
	if err := r.Convertible(k); err != nil {
		return nil, nil, err
	}
	return k, r.As(k).VersionedObject.Object().(registry.Unstructured), nil
}

func (e *editor) Admit(_ context.Context, r *admission.Request) error {
	k, obj, err := e.look(r)
	if k == nil || err != nil {
		return err
	}
	content, err := obj.DeepCopyObject().(registry.Unstructured).Content()
	if err != nil {
		return err
	}
	spec := content["spec"].(map[string]any)
	if spec["pages"] != nil {
		return nil
	}
	spec["pages"] = int64(400)
	changed := k.New().(registry.Unstructured)
	if _, err := changed.SetContent(content, false); err != nil {
		return err
	}
	return r.Replace(k, changed)
}

func (e *editor) Check(_ context.Context, r *admission.Request) error {
	k, obj, err := e.look(r)
	if k != nil && err == nil {
		content, _ := obj.Content()
		e.saw = append(e.saw, fmt.Sprint(content["apiVersion"], content["spec"]))
	}
	return err
}

// Admission sees objects in the version that it asks for, and may change them in that.
func TestConvertedAdmission(t *testing.T) {
	l, hook := &librarian{}, &editor{}
	s, _ := objectstest.NewConverted(t, objectstest.NewReplica(), l.converter, hook)
	define(t, s, strings.NewReplacer("STORED1", "false", "STORED2", "true").Replace(books))
	made := library{t, s, l}.add("v2", `{metadata: {name: a, namespace: default}, spec: {title: Emma}}`)
	if got := fmt.Sprint(contentOf(t, made)["spec"]); got != "map[pages:400 title:Emma]" {
		t.Errorf("made %s", got)
	}
	if got, want := fmt.Sprint(hook.saw), "[example.com/v1map[name:Emma pages:400]]"; got != want {
		t.Errorf("admission saw %s, want %s", got, want)
	}
}
