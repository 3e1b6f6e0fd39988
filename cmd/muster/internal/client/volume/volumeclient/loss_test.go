package volumeclient_test

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

func (f *fixture) lose(name string) {
	pv := f.get(name)
	pv.Annotations[localvolume.AnnotationDataLost] = "the directory is missing"
	f.must(sdk.Update(f.t.Context(), f.Client, pv))
}

func (f *fixture) list() string {
	l, err := volumeclient.List(f.t.Context(), f.Client, "shop", func(context.Context, string) (map[string]int64, error) { return nil, nil })
	f.must(l, err)
	var out strings.Builder
	f.must(nil, l.Print(&out))
	return out.String()
}

func TestPromoteAfterDataLoss(t *testing.T) {
	for _, noticedLate := range []bool{false, true} {
		run(t, func(f *fixture) {
			if !noticedLate {
				f.lose("b")
			}
			pv := f.get("a")
			wait := f.start(func() error { return f.Promote(f.t.Context(), pv, false, func() error { return nil }) })
			if noticedLate {
				f.lose("b")
				f.place("a", "n1", placement{Epoch: 3, Standby: "n2", Group: "pvc-a", Reason: localvolume.ProblemMoveFailed, Problem: "The move failed: lost"})
			}
			f.requests("a", "", localvolume.PromoteLost+"3")
			f.place("a", "n2", placement{Epoch: 4})
			wait("", "has lost the data of shop/b", "shop/a: writes after", "node n2 is now the primary")
		})
	}
}

func TestListShowsCurrentProblems(t *testing.T) {
	run(t, func(f *fixture) {
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](f.t.Context(), f.Client, "shop", "a")
		f.must(claim, err)
		cause := finding.Error{Findings: []finding.Finding{localvolume.CauseCopyNotUpdated("n2")}}
		failed := func(name string, ago time.Duration) {
			f.must(sdk.Create(f.t.Context(), f.Client, &corev1.Event{
				Namespace: "shop", Name: name, Reason: "ReplicationFailed", Annotations: cause.EventAnnotations(),
				InvolvedObject: corev1.ObjectReference{Namespace: "shop", Name: "a", UID: claim.UID},
				Message:        "The copy on node n2 was not updated: " + name, LastTimestamp: metav1.NewTime(time.Now().Add(-ago)),
			}))
		}
		failed("old", time.Minute)
		if strings.Contains(f.list(), "ReplicationFailed") {
			t.Errorf("a failure from before the last update is listed:\n%s", f.list())
		}
		failed("new", time.Second)
		f.lose("b")
		claim.Finalizers = []string{"kubernetes.io/pvc-protection"}
		f.must(sdk.Update(f.t.Context(), f.Client, claim))
		f.must(nil, sdk.Delete[*corev1.PersistentVolumeClaim](f.t.Context(), f.Client, "shop", "a", sdk.DeleteOptions{}))
		for _, want := range []string{"not updated: new", "DataLost", "promote the standby on node n2", "Terminating", "shop/a was deleted"} {
			if got := f.list(); !strings.Contains(got, want) {
				t.Errorf("the list lacks %q:\n%s", want, got)
			}
		}
	})
}

func TestMoveStandbys(t *testing.T) {
	run(t, func(f *fixture) {
		f.must(sdk.Create(f.t.Context(), f.Client, &corev1.Node{Name: "n2"}))
		requested := func(want string) {
			t.Helper()
			node, err := sdk.Get[*corev1.Node](f.t.Context(), f.Client, "", "n2")
			f.must(node, err)
			if node.Annotations[localvolume.AnnotationNoStandbys] != want {
				t.Errorf("the node has the annotations %v", node.Annotations)
			}
		}
		f.lose("b")
		wait := f.start(func() error { return f.MoveStandbys(f.t.Context(), "n2") })
		requested("true")
		f.place("a", "", placement{Epoch: 3})
		wait("node n2 may have the only copy of shop/b")
		requested("")
	})
}

func TestListNamesTheFailedNodeOfAVolumeWithoutAStandby(t *testing.T) {
	run(t, func(f *fixture) {
		f.place("a", "", placement{})
		if got := f.list(); strings.Contains(got, "no standby") {
			t.Errorf("a Ready node is reported:\n%s", got)
		}
		f.setReady(corev1.ConditionUnknown)
		if got := f.list(); !strings.Contains(got, "\nshop/a: Node n1 is not Ready, and the volume has no standby") {
			t.Errorf("the failed node is not reported:\n%s", got)
		}
		f.must(nil, sdk.Delete[*corev1.Node](f.t.Context(), f.Client, "", "n1", sdk.DeleteOptions{}))
		if got := f.list(); !strings.Contains(got, "\nshop/a: Node n1 was deleted") {
			t.Errorf("the deleted node is not reported:\n%s", got)
		}
	})
}

func TestDrainExplainsAReleasedVolumeWithoutData(t *testing.T) {
	run(t, func(f *fixture) {
		f.place("b", "n2", placement{})
		f.place("a", "", placement{})
		f.lose("a")
		released := map[string]any{"spec": map[string]any{"persistentVolumeReclaimPolicy": "Retain"}}
		f.must(sdk.MergePatch[*volume](f.t.Context(), f.Client, "", "pvc-a", "", released))
		released = map[string]any{"status": map[string]any{"phase": "Released"}}
		f.must(sdk.MergePatch[*volume](f.t.Context(), f.Client, "", "pvc-a", "status", released))
		if err := f.MoveAll(f.t.Context(), "n1", ""); err == nil || !strings.Contains(err.Error(), "kubectl delete pv pvc-a") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestListDoesNotRepeatTheCauseOfAProblem(t *testing.T) {
	run(t, func(f *fixture) {
		const ownExplanation = "has lost the data"
		f.lose("a")
		p := placement{Epoch: 3, Problem: "Reworded", Reason: localvolume.ProblemMoveFailed}
		f.place("a", "", p)
		if got := f.list(); !strings.Contains(got, ownExplanation) {
			t.Errorf("the list lacks the loss:\n%s", got)
		}
		p.Cause = localvolume.CauseDataLost(f.get("a").Name)
		f.place("a", "", p)
		if got := f.list(); strings.Contains(got, ownExplanation) {
			t.Errorf("the list repeats the loss:\n%s", got)
		}
	})
}
