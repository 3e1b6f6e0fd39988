package objects_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// newerBooks are stored as v2, which also has a year that the librarian does not convert.
var newerBooks = strings.NewReplacer("STORED1", "false", "STORED2", "true", "title: {", "year: {type: integer}, title: {").Replace(books)

func libraryOf(t *testing.T, definition string) library {
	l := &librarian{}
	s, _ := objectstest.NewConverted(t, objectstest.NewReplica(), l.converter)
	define(t, s, definition)
	return library{t, s, l}
}

func (l library) apply(manager, version, spec string) error {
	data := fmt.Appendf(nil, `{apiVersion: example.com/%s, kind: Book, metadata: {name: a}, spec: {%s}}`, version, spec)
	_, err := l.Patch(objects.WithManager(admin, manager), l.books(version, "a"), objects.Patch{Type: types.ApplyYAMLPatchType, Data: data}, false)
	return err
}

func (l library) mustApply(manager, version, spec, want string) {
	l.Helper()
	if err := l.apply(manager, version, spec); err != nil {
		l.Fatal(err)
	}
	if got := l.spec("v2", "a"); got != want {
		l.Fatalf("after %s applied {%s}: %s, want %s", manager, spec, got, want)
	}
}

func TestApplyKeepsFieldsThatAnotherManagersVersionLacks(t *testing.T) {
	l := libraryOf(t, regexp.MustCompile(`conversion: .*, versions`).ReplaceAllString(newerBooks, "versions"))
	l.mustApply("old", "v1", "pages: 9", "map[pages:9]")
	l.mustApply("new", "v2", "title: Emma, year: 1", "map[pages:9 title:Emma year:1]")
	l.mustApply("new", "v2", "year: 2", "map[pages:9 year:2]")
	if err := l.apply("new", "v2", "pages: 1"); !apierrors.IsConflict(err) {
		t.Errorf("applying the other manager's field: %v, want a conflict", err)
	}

	removeV1 := objects.Patch{Type: types.JSONPatchType, Data: []byte(`[{"op": "remove", "path": "/spec/versions/0"}]`)}
	if _, err := l.Patch(admin, target(t, l.Service, "crd", "books.example.com"), removeV1, false); err != nil {
		t.Fatal(err)
	}
	l.mustApply("new", "v2", "year: 3", "map[pages:9 year:3]")
}

func TestApplyFailsIfAWebhookReturnsUndeclaredFields(t *testing.T) {
	l := libraryOf(t, newerBooks)
	l.mustApply("old", "v1", "pages: 9", "map[pages:9]")
	l.mustApply("new", "v2", "title: Emma", "map[pages:9 title:Emma]")
	if err := l.apply("new", "v2", "title: Emma, year: 1"); !strings.Contains(fmt.Sprint(err), `"spec.year"`) {
		t.Errorf("got %v and %s, want an error that names the field", err, l.spec("v2", "a"))
	}
}
