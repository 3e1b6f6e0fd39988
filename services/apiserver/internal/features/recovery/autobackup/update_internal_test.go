package autobackup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/restic/remote"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// updateOf returns a request for the application NAME, whose volume is pvc-a.
func updateOf(namespace, name string, revision int32) Update {
	return Update{
		Namespace: namespace, Moment: &trashv1.Moment{Application: name, Revision: revision}, Volumes: []string{"pvc-a"},
		Patience: time.Minute, Check: func(state.View) error { return nil }, Report: func(string) {},
	}
}

// startForUpdates runs a server that has backed up the volumes a and b once.
func (w *volumeWorld) startForUpdates() *Service {
	w.addVolume("a", "n")
	w.addVolume("b", "n")
	s, _ := w.start("s1", w.t.TempDir(), 0, true)
	w.now(s)
	w.groups = nil
	return s
}

// updates returns the application and revision of each backup before an update that the destination has, oldest first.
func (w *volumeWorld) updates() string {
	var found []string
	for _, e := range must(os.ReadDir(w.bucket.Dir)) {
		if name, _ := backup.ParseName(e.Name()); name.BeforeUpdate {
			m := backup.UpdateIn(w.store.View(), e.Name()).GetMoment()
			found = append(found, fmt.Sprint(m.GetApplication(), m.GetRevision()))
		}
	}
	return strings.Join(found, " ")
}

func TestUpdatesLeaveOtherBackupsAlone(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		s := w.startForUpdates()
		before, other := places(s)[0].GetFiles(), w.record("b")
		must(s.BackUpForUpdate(t.Context(), updateOf("shop", "x", 1)))
		good := w.record("a").Snapshot
		for revision := int32(2); revision <= 8; revision++ {
			u := updateOf("shop", "x", revision)
			u.Moment.Failed = true
			must(s.BackUpForUpdate(t.Context(), u))
		}
		if after := places(s)[0].GetFiles(); !slices.Equal(slices.Compact(w.groups), []string{"a"}) || w.record("b") != other || len(after) != len(before) {
			t.Errorf("the updates have backed up %v, and the status lists %v", w.groups, after)
		}
		for range w.keep + 1 {
			w.now(s)
		}
		if got := w.updates(); got != "x1 x5 x6 x7 x8" || !slices.Contains(w.snapshots("a"), good) || places(s)[0].GetProblem() != "" {
			t.Errorf("the destination has %q, the snapshots %v, and the status %v", got, w.snapshots("a"), places(s))
		}
		w.pass(updateRetention)
		w.now(s)
		if w.updates() != "" || len(w.snapshots("a")) != w.keep || w.store.View().Count(leaseKey.Resource, backup.UpdatesSpace) != 0 {
			t.Errorf("after their retention, the destination has %q and the snapshots %v", w.updates(), w.snapshots("a"))
		}
	})
}

func TestANamespaceHasABudgetOfUpdates(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		s := w.startForUpdates()
		must(s.BackUpForUpdate(t.Context(), updateOf("other", "first", 1)))
		for i := range 2 * updatesPerHour {
			if i == updatesPerHour {
				_, err := s.BackUpForUpdate(t.Context(), updateOf("shop", "rejected", 1))
				if !strings.Contains(fmt.Sprint(err), "which is the limit") {
					t.Errorf("beyond the budget: %v", err)
				}
				must(s.BackUpForUpdate(t.Context(), updateOf("other", "first", 2)))
				w.pass(time.Hour)
			}
			must(s.BackUpForUpdate(t.Context(), updateOf("shop", fmt.Sprint("app", i, "-"), 1)))
		}
		if got := strings.Fields(w.updates()); len(got) != maxUpdates+2 || got[0] != "first1" || got[1] != "app9-1" {
			t.Errorf("the destination has %v", got)
		}
	})
}

func TestAnUpdateSaysThatItWaits(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		s := w.startForUpdates()
		w.delay = time.Minute
		w.now(s)
		var reports []string
		u := updateOf("shop", "x", 1)
		u.Report = func(text string) { reports = append(reports, text) }
		if _, err := s.BackUpForUpdate(t.Context(), u); !errors.Is(err, ErrBusy) || !slices.Equal(reports, []string{"waiting for another backup to finish"}) {
			t.Errorf("got %v after the reports %q", err, reports)
		}
		must(s.BackUpForUpdate(t.Context(), u))
		if !slices.Contains(reports, "backing up the volumes, 0 of 1 volumes, 0 MiB") || w.updates() != "x1" {
			t.Errorf("the destination has %q after the reports %q", w.updates(), reports)
		}
	})
}

func TestAnIncompleteUpdateStoresNothing(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection, func(t *testing.T, w *volumeWorld) {
		s := w.startForUpdates()
		expect := func(ctx context.Context, want string) {
			t.Helper()
			_, err := s.BackUpForUpdate(ctx, updateOf("shop", "x", 1))
			if !strings.Contains(fmt.Sprint(err), want) || w.updates() != "" {
				t.Errorf("got %v and the files %q, want %q", err, w.updates(), want)
			}
		}
		w.delay = time.Minute
		interrupted, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		expect(interrupted, "canceled")
		w.expect(s, "a=PROTECTED b=PROTECTED")
		w.broken["pvc-a"] = errors.New("unreadable")
		expect(t.Context(), "unreadable")
		w.broken["pvc-a"] = remote.ErrTooBusy
		w.pass(consistentAge)
		w.groups = nil
		expect(t.Context(), remote.ErrTooBusy.Error())
		if len(w.groups) != 1 {
			t.Errorf("a busy volume was tried again without a pause: %v", w.groups)
		}
		w.addVolume("a", "n", func(pv *corev1.PersistentVolume) { pv.Annotations[localvolume.AnnotationBackup] = "false" })
		expect(t.Context(), "PVC shop/a is not backed up")
	})
}

func TestUpdatesNeedTheirLevel(t *testing.T) {
	inVolumeWorld(t, level.DefaultProtection-1, func(t *testing.T, w *volumeWorld) {
		_, err := w.startForUpdates().BackUpForUpdate(t.Context(), updateOf("shop", "x", 1))
		if !strings.Contains(fmt.Sprint(err), "feature level 7") {
			t.Error(err)
		}
	})
}
