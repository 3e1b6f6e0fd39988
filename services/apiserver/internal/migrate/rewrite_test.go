package migrate_test

import (
	"encoding/json"
	"reflect"
	"testing"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// records is a cluster at the floor, whose entries a test writes without admission.
type records struct{ oldCluster }

func newRecords(t *testing.T) records { return records{newCluster(t)} }

func (c records) put(key state.Key, value string) {
	c.t.Helper()
	put := &storev1.Operation{
		Key:    &storev1.Key{Resource: key.Resource, Namespace: key.Namespace, Name: key.Name},
		Action: storev1.Action_ACTION_PUT,
		Value:  []byte(value),
	}
	if _, err := c.replica.Apply(c.t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{put}}); err != nil {
		c.t.Fatal(err)
	}
}

func (c records) putObject(key state.Key, obj interface{ Marshal() ([]byte, error) }) {
	c.t.Helper()
	value, err := obj.Marshal()
	if err != nil {
		c.t.Fatal(err)
	}
	c.put(key, string(value))
}

func (c records) value(key state.Key) string {
	c.t.Helper()
	e, ok := c.replica.Store().View().Get(key)
	if !ok {
		c.t.Fatalf("%v does not exist", key)
	}
	return string(e.Value())
}

func (c records) getObject(key state.Key, into interface{ Unmarshal([]byte) error }) {
	c.t.Helper()
	if err := into.Unmarshal([]byte(c.value(key))); err != nil {
		c.t.Fatal(err)
	}
}

// expectJSON compares a converted value with want. An empty want means that the old value must stay as it is.
func expectJSON(t *testing.T, old, got, want string) {
	t.Helper()
	if want == "" {
		if got != old {
			t.Errorf("%s has become %s", old, got)
		}
		return
	}
	var decoded, wanted any
	if err := json.Unmarshal([]byte(want), &wanted); err != nil {
		t.Fatal(err)
	}
	if json.Unmarshal([]byte(got), &decoded) != nil || !reflect.DeepEqual(decoded, wanted) {
		t.Errorf("%s\n got %s\nwant %s", old, got, want)
	}
}

// expectRecords migrates each key of cases as the value of an entry, and compares the result as expectJSON does.
func expectRecords(t *testing.T, key state.Key, cases map[string]string) {
	t.Helper()
	for old, want := range cases {
		c := newRecords(t)
		c.put(key, old)
		c.toFloor(nil)
		expectJSON(t, old, c.value(key), want)
	}
}
