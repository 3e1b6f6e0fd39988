package capture

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// viewWith returns a state in which an application has one revision.
func viewWith(t *testing.T, id application.ID, revision application.Revision) state.View {
	var record application.Record
	record.Append(revision)
	value, err := (&corev1.ConfigMap{Data: record.Data()}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	key := &storev1.Key{Resource: "configmaps", Namespace: id.Namespace, Name: id.RecordName()}
	put := &storev1.Operation{Action: storev1.Action_ACTION_PUT, Key: key, Value: value}
	store := state.New()
	store.Apply(1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{put}}}})
	if err := store.Raise(2, &storev1.Raise{Level: level.DefaultProtection}); err != nil {
		t.Fatal(err)
	}
	return store.View()
}

// Otherwise five interrupted migrations would displace the data from before the first.
func TestOnlyTheDataOfASuccessfulRevisionCountsAsGood(t *testing.T) {
	const interrupted = application.Outcome("")
	id := application.ID{Namespace: "shop", Kind: application.Compose, Name: "shop"}
	for outcome, want := range map[application.Outcome]bool{application.Succeeded: false, application.Failed: true, interrupted: true} {
		moment, err := newMoment(viewWith(t, id, application.Revision{Outcome: outcome}), id, 1)
		if err != nil || moment.GetFailed() != want {
			t.Errorf("after the outcome %q, the moment is %v, %v", outcome, moment, err)
		}
	}
}
