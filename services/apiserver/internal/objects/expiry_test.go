package objects_test

import (
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The store's expiry time follows the object's last write, and finalizers suspend it.
func TestExpiryFollowsTheObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, replica := objectstest.New(t)
		start := time.Now()
		create(t, s, "ev", &corev1.Event{Name: "e", InvolvedObject: corev1.ObjectReference{Namespace: "default"}})
		for _, change := range []struct {
			patch string
			want  int64
		}{
			{`{}`, start.Add(time.Hour).Unix()},
			{`{"metadata":{"finalizers":["example.com/wait"]}}`, 0},
			{`{"metadata":{"finalizers":null}}`, start.Add(time.Hour + time.Second).Unix()}, // rounded up
		} {
			time.Sleep(250 * time.Millisecond)
			if _, err := s.Patch(admin, target(t, s, "ev", "e"),
				objects.Patch{Type: types.MergePatchType, Validation: codec.Strict, Data: []byte(change.patch)}, false); err != nil {
				t.Fatal(err)
			}
			if e, _ := replica.Store().View().Get(state.Key{Resource: "events", Namespace: "default", Name: "e"}); e.Expires != change.want {
				t.Errorf("after %s: expires at %d, want %d", change.patch, e.Expires, change.want)
			}
		}
	})
}

// An expired Lease still holds its holder and its count of transitions, which clients use as a fencing token.
func TestLeasesAreNeverDeleted(t *testing.T) {
	s, replica := objectstest.New(t)
	create(t, s, "Lease", &coordinationv1.Lease{Name: "l",
		Spec: coordinationv1.LeaseSpec{HolderIdentity: new("a"), RenewTime: new(metav1.NowMicro()), LeaseDurationSeconds: new(int32(15))}})
	if e, _ := replica.Store().View().Get(state.Key{Resource: "leases.coordination.k8s.io", Namespace: "default", Name: "l"}); e.Expires != 0 {
		t.Errorf("the Lease expires at %d", e.Expires)
	}
}
