package backup

import (
	"testing"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestRestoreRepeatsLaterRotations(t *testing.T) {
	store := state.New()
	key := &storev1.Key{Resource: RecoveryKeysEntry().Resource, Name: RecoveryKeysEntry().Name}
	put := &storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: []byte(`{"keys":["b","a"],"next":"c"}`)}
	store.Apply(1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{put}}}})
	for want, files := range map[string][][]Key{
		"":                           {{"other"}, {"a"}, {"b", "a"}},
		`{"keys":["d","c","b","a"]}`: {{"other"}, {"c", "b"}, {"d", "c", "b", "a"}, {"b"}},
	} {
		got := ""
		for _, o := range laterRotations(store.View(), files) {
			got += string(o.GetValue())
		}
		if got != want {
			t.Errorf("%v: got %s, want %s", files, got, want)
		}
	}
}
