package sdk_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// Every call is told of once.
func TestAnswered(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		var mu sync.Mutex
		told := map[string]int{}
		c := sdktest.New(t).Client(t, func(c *sdk.Config) {
			c.Answered = func(method string, err error) {
				mu.Lock()
				defer mu.Unlock()
				told[fmt.Sprint(method[strings.LastIndexByte(method, '/')+1:], " ", apierrors.ReasonForError(err))]++
			}
		})
		ctx := t.Context()
		if _, err := sdk.Create(ctx, c, configMap("a")); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			if _, err := sdk.Get[*corev1.ConfigMap](ctx, c, "default", "a"); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := sdk.Get[*corev1.ConfigMap](ctx, c, "default", "none"); !apierrors.IsNotFound(err) {
			t.Fatal(err)
		}
		w := sdk.Watch[*corev1.ConfigMap](ctx, c, sdk.WatchOptions{SendInitialEvents: true})
		if _, err := w.Next(); err != nil {
			t.Fatal(err)
		}
		w.Stop()
		mu.Lock()
		defer mu.Unlock()
		var got []string
		for what, times := range told {
			if !strings.HasPrefix(what, "ListMembers") { // The client's own question.
				got = append(got, fmt.Sprint(what, ":", times))
			}
		}
		slices.Sort(got)
		if want := "Create :1, Get :5, Get NotFound:1, Watch :1"; strings.Join(got, ", ") != want {
			t.Errorf("told of %s, want %s", strings.Join(got, ", "), want)
		}
	})
}
