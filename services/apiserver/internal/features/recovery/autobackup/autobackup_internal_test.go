package autobackup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/level"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

func expect(t *testing.T, what string, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%s: %v, want %s", what, got, want)
	}
}

func expectProblem(t *testing.T, s *Service, want string) {
	t.Helper()
	if got := places(s)[0].GetProblem(); !strings.Contains(got, want) || (want == "") != (got == "") {
		t.Errorf("the problem is %q, want %q", got, want)
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(s)
	if first := must(registry.Gather())[0]; first.GetName() != "muster_backup_failing" || (first.GetMetric()[0].GetGauge().GetValue() == 1) != (want != "") {
		t.Errorf("with the problem %q: %v", want, first)
	}
}

func TestScheduleSurvivesRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := newWorld(t, level.Floor), t.TempDir()
		folder := filepath.Join(dir, "backups")
		others := []string{"muster-19990101T000000Z-c1-s2.age", "muster-19990101T000000Z-c2-s1.age", "notes"}
		for _, name := range append(others, "muster-19990101T000000Z-c1-s1.age.tmp") {
			if err := os.MkdirAll(folder, 0o700); err != nil || os.WriteFile(filepath.Join(folder, name), nil, 0o600) != nil {
				t.Fatal(name, err)
			}
		}
		for range 12 { // No process lives for as long as a period.
			_, stop := w.start("s1", dir, 20*time.Minute, false)
			w.pass(7 * time.Minute)
			stop()
		}
		expect(t, "the folder", held(folder), fmt.Sprintf("[00:00 %s 00:30 00:50 01:10 notes]", others[1]))
		expect(t, "the data directory", held(dir), "[backups recovery.key]")
		expect(t, "events", slices.Compact(w.events), "[RecoveryKeyNotFetched]")
	})
}

func TestServersShareABucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		w.fail("hang")
		_, stop := w.start("s1", t.TempDir(), 20*time.Minute, true)
		w.pass(11 * time.Minute)
		s, _ := w.start("s2", t.TempDir(), 20*time.Minute, true)
		w.start("s3", t.TempDir(), 20*time.Minute, true)
		w.pass(2 * time.Minute)
		expect(t, "at work", places(s)[0].GetRunning(), "s1")
		stop()
		w.fail("")
		w.pass(leaseDuration + time.Second)
		expectProblem(t, s, "was interrupted")
		w.pass(42 * time.Minute)
		expectProblem(t, s, "")
		expect(t, "the bucket", held(w.bucket.Dir), "[00:15 00:35 00:55]")
		expect(t, "puts and servers", []any{w.puts, len(places(s)), places(s)[0].GetServers()}, "[4 1 [s1 s2 s3]]")
	})
}

func TestNothingIsPrunedAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.pass(time.Hour)
		for _, step := range []struct{ fault, problem, files string }{
			{"", "", "[01:00]"},
			{"", "", "[01:00 01:01]"},
			{"", "", "[01:00 01:01 01:02]"},
			{"put", "failed on server s1: no entry", "[01:00 01:01 01:02]"},
			{"rot", "failed its test restore", "[01:00 01:01 01:02 01:04]"},
			{"remove", "pruning old backups failed", "[01:00 01:01 01:02 01:04 01:05]"},
			{"", "", "[01:02 01:05 01:06]"}, // The damaged one does not count.
		} {
			w.fail(step.fault)
			w.now(s)
			expectProblem(t, s, step.problem)
			expect(t, "after "+step.fault, held(w.bucket.Dir), step.files)
			expect(t, "listed after "+step.fault, len(places(s)[0].GetFiles()), fmt.Sprint(len(held(w.bucket.Dir))))
			w.pass(50 * time.Second)
		}
		expect(t, "events", w.events[3:6], "[BackupFailed BackupFailed BackupFailed]")
	})
}

func TestEachFolderGetsARequestedBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, one, two := newWorld(t, level.Floor), t.TempDir(), t.TempDir()
		s, _ := w.start("s1", one, 0, false)
		w.start("s2", two, 0, false)
		w.pass(time.Minute)
		w.now(s)
		expect(t, "the folders", [][]string{held(one + "/backups"), held(two + "/backups")}, "[[00:01] [00:01]]")
	})
}

func TestKeyIsRotatedOnceConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir, ctx := newWorld(t, level.Floor), t.TempDir(), t.Context()
		s, _ := w.start("s1", dir, 0, true)
		w.pass(time.Minute)
		keyOfNext := func() string {
			w.now(s)
			keys := must(backup.ReadKeys(filepath.Join(dir, backup.KeyFile), w.wrapping))
			return must(backup.Inspect(backup.File(w.bucket.Dir+"/"+places(s)[0].GetFiles()[0].GetName(), keys...))).KeyID
		}
		first := must(s.GetKey(ctx, &backupv1.GetKeyRequest{}))
		lost, next := must(s.GetKey(ctx, &backupv1.GetKeyRequest{Replace: true})), must(s.GetKey(ctx, &backupv1.GetKeyRequest{Replace: true}))
		expect(t, "before it is confirmed", keyOfNext(), first.GetKeyId())
		_, err := s.ConfirmKey(ctx, &backupv1.ConfirmKeyRequest{KeyId: lost.GetKeyId()})
		expect(t, "confirming a key that was overtaken", status.Code(err), codes.Aborted.String())
		must(s.ConfirmKey(ctx, &backupv1.ConfirmKeyRequest{KeyId: next.GetKeyId()}))
		expect(t, "afterwards", keyOfNext(), next.GetKeyId())
		expect(t, "the older keys", next.GetKeys()[1:], fmt.Sprint(first.GetKeys()))
		expect(t, "reminders", w.events, "[RecoveryKeyNotFetched]")
	})
}

// With the server's key on another medium, nothing on its disk opens the backups there.
func TestStolenDiskHasNoRecoveryKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir, medium := newWorld(t, level.Floor), t.TempDir(), filepath.Join(t.TempDir(), "key")
		copied := filepath.Join(dir, backup.KeyFile)
		run := func() (readable bool) {
			s, stop := w.start("s1", dir, 0, false)
			defer stop()
			w.now(s)
			expectProblem(t, s, "")
			expect(t, "the data directory", held(dir), "[backups recovery.key]")
			return strings.Contains(string(must(os.ReadFile(copied))), must(s.GetKey(t.Context(), nil)).GetKeys()[0])
		}
		expect(t, "readable without a key file", run(), "true")
		if os.WriteFile(medium, []byte(strings.Repeat("random", 8)), 0o600) != nil || os.WriteFile(copied+".1.tmp", nil, 0o600) != nil {
			t.Fatal("not written")
		}
		w.wrapping.Key = medium
		expect(t, "readable with one", run(), "false")
		expect(t, "keys while the medium is there", len(must(backup.ReadKeys(copied, keyring.Files{}))), "1")
		if err := os.Rename(medium, medium+".moved"); err != nil {
			t.Fatal(err)
		}
		if keys, err := backup.ReadKeys(copied, keyring.Files{}); err == nil || !strings.Contains(err.Error(), medium) {
			t.Errorf("without the medium: %d keys, %v", len(keys), err)
		}
		expect(t, "keys when it is named", len(must(backup.ReadKeys(copied, keyring.Files{Key: medium + ".moved"}))), "1")
	})
}

// After a start, and for good without a majority, a server has the state of its last snapshot.
func TestOlderStateTakesNoKeyFromTheCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := newWorld(t, level.Floor), t.TempDir()
		s, stop := w.start("s1", dir, 0, false)
		w.pass(10 * time.Second)
		stop()
		copied, ahead := filepath.Join(dir, backup.KeyFile), []backup.Key{must(backup.NewKey()), must(s.keys(t.Context())).Current()}
		if err := os.WriteFile(copied, backup.FormatKeys("c1", ahead), 0o600); err != nil {
			t.Fatal(err)
		}
		w.start("s1", dir, 0, false)
		w.pass(10 * time.Second)
		expect(t, "the copy", must(backup.ReadKeys(copied, w.wrapping)), fmt.Sprint(ahead))
	})
}

func TestKeyIsCopiedAgainBeforeABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, dir := newWorld(t, level.Floor), t.TempDir()
		w.wrapping.Key = filepath.Join(t.TempDir(), "key")
		s, _ := w.start("s1", dir, 0, false)
		w.pass(10 * time.Second)
		expect(t, "without the medium", held(dir), "[]")
		if err := os.WriteFile(w.wrapping.Key, []byte(strings.Repeat("random", 8)), 0o600); err != nil {
			t.Fatal(err)
		}
		w.now(s)
		expect(t, "with it", held(dir), "[backups recovery.key]")
	})
}

func TestTestRestoreWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		w.fail("memory")
		s, _ := w.start("s1", t.TempDir(), time.Hour, true)
		w.pass(11 * time.Minute)
		expectProblem(t, s, "not enough memory")
		w.fail("")
		w.pass(retryAfter)
		expectProblem(t, s, "")
		expect(t, "the bucket", held(w.bucket.Dir), "[00:10]")
	})
}

func TestNameFollowsOneOfAClockThatIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, level.Floor)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.pass(10 * time.Second)
		for _, ahead := range []time.Duration{0, 30 * time.Second} {
			last := file{Taken: time.Now().Add(ahead)}
			expect(t, "after the last one", must(s.put(t.Context(), last)).Taken.Sub(last.Taken), "1s")
		}
	})
}

func TestNext(t *testing.T) {
	now := time.Unix(1e9, 0)
	made := func(ago time.Duration) []file { return []file{{Taken: now.Add(-ago)}} }
	for name, c := range map[string]struct {
		place destination
		task  task
		in    time.Duration
	}{
		"new":                    {destination{Since: now}, backUp, firstAfter},
		"well":                   {destination{Began: now, Files: made(time.Hour)}, backUp, 11 * time.Hour},
		"failed":                 {destination{Began: now, Failures: 1, Error: "x"}, backUp, retryAfter},
		"failed here":            {destination{Began: now, Failures: 2, Error: "x", By: "s1"}, backUp, 2*retryAfter + yieldFor},
		"fails for good":         {destination{Began: now, Failures: 99, Error: "x"}, backUp, 12 * time.Hour},
		"killed its server":      {destination{Began: now, Failures: 1, Open: true, Files: made(0)}, backUp, retryAfter},
		"did not restore":        {destination{Began: now, Failures: 1, Files: made(0)}, retest, retryAfter},
		"and a new one is due":   {destination{Began: now, Failures: 1, Files: made(12 * time.Hour)}, backUp, retryAfter},
		"the clock jumped":       {destination{Began: now, Files: made(-8760 * time.Hour)}, backUp, 0},
		"the clock was set back": {destination{Began: now.AddDate(1, 0, 0), Files: made(-8760 * time.Hour)}, backUp, 0},
	} {
		if task, at := c.place.next(12*time.Hour, 0, "s1", now); task != c.task || at.Sub(now) != c.in {
			t.Errorf("%s: task %d in %v", name, task, at.Sub(now))
		}
	}
	if got := (destination{Files: made(14 * time.Hour)}).problem(12*time.Hour, false, now); !strings.Contains(got, "overdue") {
		t.Errorf("two hours late: %q", got)
	}
}

// What a wrong clock has named must not push out all that is made after it.
func TestFilesOfTheFutureGoFirst(t *testing.T) {
	at := func(hour int64) file { return file{Name: fmt.Sprint(hour), Taken: time.Unix(hour*3600, 0)} }
	var names []string
	files := destination{Files: []file{at(3)}}.ordered([]file{at(1), at(2), at(3), at(8), at(9)})
	for _, f := range (destination{Files: files}).surplus(server{Keep: 2}) {
		names = append(names, f.Name)
	}
	expect(t, "removed", names, "[1 9 8]")
}
