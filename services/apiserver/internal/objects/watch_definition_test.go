package objects_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func undefine(t *testing.T, s *objects.Service, name string) {
	t.Helper()
	definition := target(t, s, "crd", name)
	if _, err := s.Delete(admin, definition, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	finalize := objects.Patch{Type: types.MergePatchType, Data: []byte(`{"metadata": {"finalizers": null}}`)}
	if _, err := s.Patch(admin, definition, finalize, false); err != nil {
		t.Fatal(err)
	}
}

// One watcher is waiting when the CRD is deleted, and the other has not read any event yet.
func TestWatchEndsWithItsDefinition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := objectstest.New(t)
		define(t, s, strings.NewReplacer("example.com", "example.org", "[sh]", "[]").Replace(ships))
		from := objects.WatchOptions{ResourceVersion: define(t, s, ships).GetResourceVersion()}
		all := target(t, s, "sh", "")
		waiting, _ := s.Watch(admin, all, from)
		slow, _ := s.Watch(admin, all, from)
		seen := make(chan []watch.EventType, 2)
		drain := func(w *objects.Watcher) {
			var kinds []watch.EventType
			events, err := w.Next(t.Context())
			for ; err == nil; events, err = w.Next(t.Context()) {
				for _, e := range events {
					kinds = append(kinds, e.Type)
				}
			}
			if !errors.Is(err, objects.ErrDefinitionChanged) {
				t.Error(err)
			}
			seen <- kinds
		}
		go drain(waiting)
		undefine(t, s, "ships.example.org")
		synctest.Wait()
		create(t, s, "sh", ship(t, s, "a", "name: a"))
		if _, err := s.Delete(admin, target(t, s, "sh", "a"), metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		undefine(t, s, "ships.example.com")
		drain(slow)
		if got := fmt.Sprint(<-seen, <-seen); got != "[ADDED DELETED] [ADDED DELETED]" {
			t.Errorf("the watchers saw %s", got)
		}
		if _, err := s.Watch(admin, all, from); !errors.Is(err, objects.ErrDefinitionChanged) {
			t.Errorf("a watch that starts after the deletion: %v", err)
		}
	})
}
