package runner_test

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

func TestOnlyChangedTargetsAreApplied(t *testing.T) {
	simulate(t, files{"a": "1", "b": "1"}, func(t *testing.T, w *world) {
		w.push(files{"a": "2", "b": "1"})
		time.Sleep(time.Minute)
		w.expect("a", gitstatus.Deployed, "2", 2)
		w.crash()
		w.sync()
		w.expect("b", gitstatus.Deployed, "1", 1)
		w.sync(force)
		w.crash()
		w.sync()
		w.expect("b", gitstatus.Deployed, "1", 2)
	})
}

func TestIdleSourceWritesOnlyHeartbeats(t *testing.T) {
	simulate(t, files{"a": "held", "b": "project b", "c": "broken"}, func(t *testing.T, w *world) {
		before := w.cluster.Calls("Update")
		time.Sleep(time.Hour)
		equal(t, "writes", w.cluster.Calls("Update")-before, 12)
		equal(t, "reads", get(w, &w.reads), 1)
		equal(t, "image checks", get(w, &w.imageChecks), 2)
		w.expect("b", gitstatus.Deployed, "project b", 1)
	})
}

func TestOverdueImageCheckFollowsSoon(t *testing.T) {
	simulate(t, files{"a": "project overdue"}, func(t *testing.T, w *world) {
		before := get(w, &w.imageChecks)
		time.Sleep(10 * time.Second)
		equal(t, "image checks", get(w, &w.imageChecks)-before, 10)
	})
}

func TestRolledBackContentNeedsForce(t *testing.T) {
	simulate(t, files{"a": "bad"}, func(t *testing.T, w *world) {
		w.crash()
		w.sync()
		w.expect("a", gitstatus.RolledBack, "bad", 1)
		for _, content := range []string{"1", "bad"} {
			w.push(files{"a": content})
			w.sync()
		}
		w.expect("a", gitstatus.RolledBack, "1", 2)
		w.sync(force)
		w.expect("a", gitstatus.RolledBack, "bad", 3)
	})
}

func TestRevertIsApplied(t *testing.T) {
	for _, content := range []string{"bad", "failing", "slow"} {
		simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
			w.push(files{"a": content})
			w.request()
			time.Sleep(4 * time.Second)
			w.push(files{"a": "1"})
			w.sync()
			w.expect("a", gitstatus.Deployed, "1", 3)
		})
	}
}

func TestFailureIsRetriedWithBackoff(t *testing.T) {
	simulate(t, files{"a": "failing", "b": "failing job"}, func(t *testing.T, w *world) {
		since := w.status().Targets["a"].Failure.Since
		time.Sleep(15 * time.Minute)
		w.expect("a", gitstatus.Failed, "failing", 8)
		equal(t, "first failure", w.status().Targets["a"].Failure.Since, since)
		w.sync()
		w.expect("b", gitstatus.Failed, "failing job", 2)
	})
}

func TestOnlyASyncRepairsDrift(t *testing.T) {
	simulate(t, files{"a": "1", "b": "1"}, func(t *testing.T, w *world) {
		w.locked(func() { delete(w.live, "a") })
		time.Sleep(time.Hour)
		w.expect("a", gitstatus.Deployed, "", 1)
		w.sync()
		w.expect("a", gitstatus.Deployed, "1", 2)
		w.expect("b", gitstatus.Deployed, "1", 1)
		equal(t, "repair", get(w, &w.lastWasRepair), true)
	})
}

func TestARetryIsNoRepair(t *testing.T) {
	simulate(t, files{"a": "failing"}, func(t *testing.T, w *world) {
		w.sync()
		equal(t, "repair for a sync", get(w, &w.lastWasRepair), true)
		time.Sleep(time.Minute)
		equal(t, "repair for a retry", get(w, &w.lastWasRepair), false)
	})
}

func TestSyncWaitsForDependentTargets(t *testing.T) {
	simulate(t, files{}, func(t *testing.T, w *world) {
		w.push(files{"a": "needs b", "b": "needs c", "c": "1"})
		equal(t, "state", w.sync().Targets["a"].State, gitstatus.Deployed)
	})
}

func TestSyncDoesNotWaitForRetries(t *testing.T) {
	simulate(t, files{}, func(t *testing.T, w *world) {
		w.push(files{"a": "timeout 60s", "b": "timeout 90s", "c": "1"})
		id := w.request()
		time.Sleep(80 * time.Second)
		equal(t, "finished", w.status().Finished, 0)
		time.Sleep(20 * time.Second)
		equal(t, "finished", w.status().Finished, id)
	})
}

func TestSlowTargetsBlockNoOther(t *testing.T) {
	commit := files{"z": "1"}
	for i := range plan.MaxJobs {
		commit[fmt.Sprint(i)] = "slow"
	}
	simulate(t, commit, func(t *testing.T, w *world) {
		w.expect("z", gitstatus.Pending, "", 0)
		equal(t, "progress", w.status().Targets["9"].Progress, "waiting")
		w.push(commit)
		time.Sleep(2 * time.Minute)
		w.expect("z", gitstatus.Deployed, "1", 1)
		w.expect("9", gitstatus.Deploying, "slow", 1)
	})
}

func TestOutageBacksOff(t *testing.T) {
	simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
		set(w, &w.down, true)
		equal(t, "cause", w.sync().Failure.Cause, gitstatus.CauseUnreachable)
		time.Sleep(18 * time.Minute)
		equal(t, "polls", get(w, &w.polls), 10)
		set(w, &w.down, false)
		_, err := sdk.Update(t.Context(), w.client, &corev1.Secret{ObjectMeta: meta(gitstatus.Name(source)), Data: map[string][]byte{settings.Token: {1}}})
		equal(t, "update", err, nil)
		time.Sleep(2 * time.Second)
		equal(t, "failure", w.status().Failure, nil)
		w.expect("a", gitstatus.Deployed, "1", 1)
	})
}

func TestOversizedCommitIsRarelyRead(t *testing.T) {
	simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
		set(w, &w.readFailure, &gitstatus.Failure{Cause: gitstatus.CauseLimit})
		w.push(files{"a": "2"})
		time.Sleep(20 * time.Minute)
		equal(t, "reads", get(w, &w.reads), 4)
		equal(t, "cause", w.status().Failure.Cause, gitstatus.CauseLimit)
	})
}

func TestSuspendAndResume(t *testing.T) {
	simulate(t, files{"a": "slow"}, func(t *testing.T, w *world) {
		equal(t, "suspended", w.sync(func(r *settings.Requests) { r.Suspended = true }).Suspended, true)
		w.push(files{"a": "2"})
		time.Sleep(5 * time.Minute)
		w.expect("a", gitstatus.Pending, "slow", 1)
		w.sync(func(r *settings.Requests) { r.Suspended = false })
		w.expect("a", gitstatus.Deployed, "2", 2)
	})
}

func TestMissingSecretPauses(t *testing.T) {
	simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
		equal(t, "delete", sdk.Delete[*corev1.Secret](t.Context(), w.client, source, gitstatus.Name(source), sdk.DeleteOptions{}), nil)
		w.push(files{"a": "2"})
		equal(t, "cause", w.sync().Failure.Cause, gitstatus.CauseSettings)
		w.expect("a", gitstatus.Deployed, "1", 1)
	})
}

func TestConfirmationIsUsedOnce(t *testing.T) {
	simulate(t, files{"a": "held 1"}, func(t *testing.T, w *world) {
		equal(t, "held", w.status().Targets["a"].HeldCount, 1)
		status := w.sync(func(r *settings.Requests) { r.Prune = settings.Confirmation{ID: r.ID, UIDs: []types.UID{"pvc"}} })
		equal(t, "held", status.Targets["a"].HeldCount, 0)
		equal(t, "confirmed", get(w, &w.confirmed), true)
		w.expect("a", gitstatus.Deployed, "held 1", 1)
		w.push(files{"a": "held 2"})
		equal(t, "held", w.sync().Targets["a"].HeldCount, 1)
	})
}

func TestVanishedTargets(t *testing.T) {
	simulate(t, files{"gone": "1", "moved": "project m", "renamed": "project old", "never": "broken"}, func(t *testing.T, w *world) {
		w.push(files{"elsewhere": "project m", "renamed": "project new"})
		status := w.sync()
		equal(t, "targets", len(status.Targets), 4)
		equal(t, "old project", status.Targets["renamed (project shop/old)"].State, gitstatus.Vanished)
		w.expect("gone", gitstatus.Vanished, "1", 1)
		status = w.sync(func(r *settings.Requests) {
			r.Prune = settings.Confirmation{ID: r.ID, Forget: []string{"gone", "renamed"}}
		})
		equal(t, "targets", len(status.Targets), 3)
	})
}

func TestCrashesAreReported(t *testing.T) {
	for _, readTime := range []time.Duration{time.Second, time.Hour} {
		simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
			set(w, &w.readTime, readTime)
			w.push(files{"a": "slow"})
			id := w.request()
			for range 2 {
				time.Sleep(5 * time.Second)
				w.crash()
			}
			time.Sleep(30 * time.Second)
			status := w.status()
			failure := status.Failure
			if readTime == time.Second {
				failure = status.Targets["a"].Failure
			}
			equal(t, "cause", failure.Cause, gitstatus.CauseCrashed)
			equal(t, "finished", status.Finished, id)
			set(w, &w.readTime, time.Second)
			w.push(files{"a": "2"})
			time.Sleep(40 * time.Second)
			equal(t, "state", w.status().Targets["a"].State, gitstatus.Deployed)
			equal(t, "commit", w.status().Targets["a"].Commit, "3")
		})
	}
}

func TestSecondRunnerWaits(t *testing.T) {
	simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
		w.newPod("second")
		w.push(files{"a": "2"})
		equal(t, "runner", w.sync().Runner, "pod")
		w.deletePod("pod")
		time.Sleep(time.Minute)
		equal(t, "runner", w.sync().Runner, "second")
		w.expect("a", gitstatus.Deployed, "2", 2)
	})
}

func TestRewoundStatusHidesNoRevert(t *testing.T) {
	simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
		backup := w.configMap(gitstatus.StatusName(source))
		w.push(files{"a": "2"})
		w.sync()
		w.push(files{"a": "1"})
		w.overwrite(backup)
		w.sync()
		w.expect("a", gitstatus.Deployed, "1", 3)
	})
}

func TestUpgradeReplacesPod(t *testing.T) {
	simulate(t, files{"a": "1"}, func(t *testing.T, w *world) {
		for _, version := range []string{"", "new"} {
			set(w, &w.serverVersion, version)
			time.Sleep(12 * time.Minute)
			_, err := sdk.Get[*corev1.Pod](t.Context(), w.client, source, "pod")
			equal(t, "deleted", apierrors.IsNotFound(err), version == "new")
		}
	})
}

// upgrade replaces the runner with another version, and calls meanwhile while no runner runs.
func (w *world) upgrade(meanwhile func()) {
	w.process.stop()
	w.deletePod(w.process.pod)
	set(w, &w.version, "new")
	set(w, &w.serverVersion, "new")
	meanwhile()
	w.newPod("upgraded")
	time.Sleep(time.Minute)
}

func TestUpgradeDeploysNothing(t *testing.T) {
	simulate(t, files{"a": "1", "b": "bad"}, func(t *testing.T, w *world) {
		w.upgrade(func() {})
		equal(t, "version", w.status().Version, "new")
		w.crash()
		w.sync()
		w.expect("a", gitstatus.Deployed, "1", 1)
		w.expect("b", gitstatus.RolledBack, "bad", 1)

		w.push(files{"a": "2", "b": "2"})
		w.sync()
		w.push(files{"a": "2", "b": "bad"})
		w.sync()
		w.expect("a", gitstatus.Deployed, "2", 2)
		w.expect("b", gitstatus.RolledBack, "2", 2)
	})
}

func TestUpgradeHidesNoChange(t *testing.T) {
	simulate(t, files{"a": "1"}, func(_ *testing.T, w *world) {
		w.upgrade(func() { w.push(files{"a": "2"}) })
		w.expect("a", gitstatus.Deployed, "2", 2)
	})
	// A request can come with new variables, which only the digest shows.
	simulate(t, files{"a": "1"}, func(_ *testing.T, w *world) {
		w.upgrade(func() { w.request() })
		w.expect("a", gitstatus.Deployed, "1", 2)
	})
}
