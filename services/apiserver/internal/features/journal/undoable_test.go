package journal_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

func TestUndoableYieldsEachEarlierObjectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.add()
		bob := asUser(t, "bob")
		var through uint64
		expect := func(want string) {
			t.Helper()
			var actions []historyv1.Action
			after := through
			through = s.config.Replica.Store().Revision()
			must(s.Undoable(t.Context(), after, through, func(r *historyv1.Record) { actions = append(actions, r.GetAction()) }))(t)
			if got := fmt.Sprint(actions); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		settings := configMap("default", "settings", "")
		c.create(bob, settings)
		c.patch(bob, c.target(settings), "", `{"data":{"key":"1"}}`)
		expect("[ACTION_UPDATE]")
		expect("[]")
		c.patch(bob, c.target(settings), "", `{"data":{"key":"2"}}`)
		c.delete(bob, c.target(settings))
		expect("[ACTION_DELETE ACTION_UPDATE]")
		must(s.Forget(bob, &historyv1.ForgetRequest{Namespace: "default", Resource: "configmaps", Name: "settings"}))(t)
		expect("[ACTION_FORGET]")
	})
}
