package history_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/internal/history"
)

// A set that was just made anew finds the revision of the one before, which its cache does not
// show as free yet. Only another's revision makes it take another name.
func TestRevisionNameAlreadyExists(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t)
		keeper := history.NewManager(client, controller.NewCaches(controller.CachesConfig{Client: client}))
		for image, tc := range map[string]struct {
			change   func(r *appsv1.ControllerRevision)
			collides bool
		}{
			"free":          {func(r *appsv1.ControllerRevision) { r.OwnerReferences = nil }, false},
			"former's":      {func(r *appsv1.ControllerRevision) { r.OwnerReferences[0].UID = "former" }, false},
			"free, another": {func(r *appsv1.ControllerRevision) { r.OwnerReferences, r.Data.Raw = nil, []byte("{}") }, true},
			"another's":     {func(r *appsv1.ControllerRevision) { r.OwnerReferences[0].UID, r.OwnerReferences[0].Name = "a", "a" }, true},
		} {
			_, set := setOf(image)
			there := decide(t, set).Current
			tc.change(there)
			if _, err := sdk.Create(t.Context(), client, there); err != nil {
				t.Fatal(err)
			}
			collided := false
			_, err := keeper.Ensure(t.Context(), set, nil, func(*int32) error { collided = true; return nil })
			if err == nil || collided != tc.collides {
				t.Errorf("%s: %v, collision %v", image, err, collided)
			}
		}
		_, set := setOf("own")
		if _, err := sdk.Create(t.Context(), client, decide(t, set).Current); err != nil {
			t.Fatal(err)
		}
		plan, err := keeper.Ensure(t.Context(), set, nil, nil)
		if err != nil || !metav1.IsControlledBy(plan.Current, set.Owner) {
			t.Errorf("its own: %v", err)
		}
	})
}
