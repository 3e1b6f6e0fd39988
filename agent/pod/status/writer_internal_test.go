package status

import (
	"context"
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// slowAPI responds to each write with the next resourceVersion that the test sends.
type slowAPI chan string

func (a slowAPI) UpdateStatus(ctx context.Context, _ *corev1.Pod) (string, bool, error) {
	select {
	case version := <-a:
		return version, false, nil
	case <-ctx.Done():
		return "", false, ctx.Err()
	}
}

func (a slowAPI) respond(version string) (written bool) {
	synctest.Wait()
	select {
	case a <- version:
		return true
	default:
		return false
	}
}

func TestStatusOverwrittenBeforeTheResponseIsRewritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, running := make(slowAPI), corev1.PodStatus{Phase: corev1.PodRunning}
		at := func(version string) *corev1.Pod {
			return &corev1.Pod{ResourceVersion: version}
		}
		w := NewWriter(api, slog.New(slog.DiscardHandler))
		go w.Run(t.Context())
		w.rewrite(at("10"), running)
		synctest.Wait()
		w.rewrite(at("12"), running)
		if !api.respond("11") || api.respond("13") {
			t.Fatal("the first rewrite is missing, or the second one was not delayed")
		}
		time.Sleep(rewriteInterval)
		if !api.respond("13") {
			t.Fatal("the status was not written after version 12")
		}
		synctest.Wait()
		w.rewrite(at("12"), running)
		time.Sleep(rewriteInterval)
		if api.respond("14") {
			t.Error("the status was written again for an outdated pod")
		}
		w.rewrite(at("14"), running)
		api.respond("15")
		w.rewrite(at("16"), running)
		synctest.Wait()
		w.write(at("16"), corev1.PodStatus{Phase: corev1.PodFailed})
		if !api.respond("17") {
			t.Error("a delayed rewrite delayed a new status")
		}
	})
}

// versionedAPI stores one pod, and merges a write whose resourceVersion is outdated.
type versionedAPI struct {
	status          corev1.PodStatus
	version, merges int
}

func (a *versionedAPI) UpdateStatus(_ context.Context, pod *corev1.Pod) (string, bool, error) {
	status, merged := *pod.Status.DeepCopy(), pod.ResourceVersion != strconv.Itoa(a.version)
	if merged {
		status = MergeForeign(status, a.status)
		a.merges++
	}
	a.status = status
	a.version++
	return strconv.Itoa(a.version), merged, nil
}

func TestWritesFromAStalePodKeepOtherConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, cached := &versionedAPI{version: 10}, &corev1.Pod{ResourceVersion: "10"}
		w := NewWriter(api, slog.New(slog.DiscardHandler))
		go w.Run(t.Context())
		writeTwice := func() {
			for _, phase := range []corev1.PodPhase{corev1.PodPending, corev1.PodRunning} {
				w.write(cached, corev1.PodStatus{Phase: phase})
				synctest.Wait()
			}
		}
		writeTwice()
		if api.version != 12 || api.merges != 0 {
			t.Fatalf("version %d after %d conflicts, want 12 and no conflict with the Writer's own changes", api.version, api.merges)
		}
		api.status.Conditions = []corev1.PodCondition{{Type: "example.com/gate", Status: corev1.ConditionTrue}}
		api.version++
		writeTwice()
		if api.status.Phase != corev1.PodRunning || len(api.status.Conditions) != 1 {
			t.Errorf("status %+v, want Running with the readiness gate", api.status)
		}
	})
}

func TestStatusIsWrittenAgainAfterAClusterRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := make(slowAPI)
		running := corev1.PodStatus{Phase: corev1.PodRunning}
		pending := &corev1.Pod{ResourceVersion: "10"}
		w := NewWriter(api, slog.New(slog.DiscardHandler))
		go w.Run(t.Context())
		w.write(pending, running)
		api.respond("11")
		w.write(pending, running)
		w.write(&corev1.Pod{ResourceVersion: "11", Status: running}, running)
		if api.respond("12") {
			t.Fatal("an unchanged status was written again")
		}
		w.write(pending, running)
		if !api.respond("12") {
			t.Error("the pod stays pending after its return to an older version")
		}
	})
}
