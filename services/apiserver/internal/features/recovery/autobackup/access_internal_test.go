package autobackup

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/accessrecord"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func (w *world) changeToken(name string, action storev1.Action) {
	change := &storev1.Operation{Key: &storev1.Key{Resource: auth.TokenTable, Name: name}, Action: action}
	must(w.Apply(w.t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{change}}))
	synctest.Wait()
}

// recorded returns the newest access record at a destination.
func (w *world) recorded(at storage.Storage) accessrecord.Record {
	w.t.Helper()
	records, err := backup.OpenAccess(must(backup.ReadAccessFiles(w.t.Context(), at)), RecoveryKeys(w.store.View()), "c1")
	if err != nil || len(records) == 0 {
		w.t.Fatalf("records: %v, %v", records, err)
	}
	return records[len(records)-1]
}

func (w *world) checkRecorded(tokens int, when string) {
	w.t.Helper()
	if got := w.recorded(w.bucket).Access.Tokens; len(got) != tokens {
		w.t.Errorf("%s, the record has the tokens %v", when, got)
	}
}

func TestAccessRecordFollowsRevocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Revocations)
		w.changeToken("a", storev1.Action_ACTION_PUT)
		w.changeToken("b", storev1.Action_ACTION_PUT)
		_, stop := w.start("s1", t.TempDir(), 0, true)
		w.pass(time.Minute)
		w.checkRecorded(2, "after the start")

		written := w.recorded(w.bucket).Time
		w.pass(time.Hour)
		if !w.recorded(w.bucket).Time.Equal(written) {
			t.Error("an idle cluster has written its record again")
		}

		w.changeToken("a", storev1.Action_ACTION_DELETE)
		w.checkRecorded(1, "immediately after a revocation")
		w.changeToken("b", storev1.Action_ACTION_DELETE)
		stop()
		w.checkRecorded(0, "after a stop during the pause")
	})
}

func TestFailedAccessRecordIsReportedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Revocations)
		w.changeToken("a", storev1.Action_ACTION_PUT)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.pass(time.Minute)
		w.fail("put")
		w.changeToken("a", storev1.Action_ACTION_DELETE)
		w.pass(10 * time.Second)
		if problem := places(s)[0].GetProblem(); !strings.Contains(problem, "s1 cannot write its access record") {
			t.Errorf("the problem is %q", problem)
		}
		w.fail("")
		w.pass(maxRecordBackoff)
		w.checkRecorded(0, "after the destination has recovered")
		if problem := places(s)[0].GetProblem(); problem != "" {
			t.Errorf("the problem remains: %s", problem)
		}
	})
}

func TestAccessRecordAtFormerDestinationIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Revocations)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.pass(time.Minute)
		next := must(s.newTarget(Settings{Storage: storage.Config{Location: t.TempDir()}}))
		s.current.Store(next)
		w.changeToken("a", storev1.Action_ACTION_PUT)
		if !w.recorded(w.bucket).Abandoned || w.recorded(next.storage).Abandoned {
			t.Error("only the record at the former destination must be abandoned")
		}
	})
}

func TestRecoveredServerRepeatsLostRevocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Revocations)
		w.changeToken("revoked", storev1.Action_ACTION_PUT)
		w.changeToken("valid", storev1.Action_ACTION_PUT)
		_, stop := w.start("lost", t.TempDir(), 0, true)
		w.pass(time.Minute)
		stale := w.store.Image().Ahead(1000)
		w.changeToken("revoked", storev1.Action_ACTION_DELETE)
		stop()

		var snapshot strings.Builder
		if err := stale.Write(&snapshot); err != nil {
			t.Fatal(err)
		}
		w.store = state.New()
		w.epoch = 1
		if err := w.store.Restore(strings.NewReader(snapshot.String())); err != nil {
			t.Fatal(err)
		}
		w.changeToken("new", storev1.Action_ACTION_PUT)
		w.start("survivor", t.TempDir(), 0, true)
		w.pass(time.Minute)
		var valid []string
		for e := range w.store.View().List(auth.TokenTable, "") {
			valid = append(valid, e.Key.Name)
		}
		if strings.Join(valid, " ") != "new valid" {
			t.Errorf("the valid tokens are %q", valid)
		}
	})
}

func TestAccessRecordIsInTheDataDirectoryToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Revocations)
		w.changeToken("a", storev1.Action_ACTION_PUT)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.pass(time.Minute)
		w.changeToken("a", storev1.Action_ACTION_DELETE)
		if own := w.recorded(&storage.Directory{Dir: s.defaultDirectory()}); own.Abandoned || len(own.Access.Tokens) > 0 {
			t.Errorf("the server's own record is outdated: %+v", own)
		}
	})
}
