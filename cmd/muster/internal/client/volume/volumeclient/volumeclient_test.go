package volumeclient_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

type (
	volume    = corev1.PersistentVolume
	placement = localvolume.Placement
)

// fixture has node n1 with the PVCs shop/a and shop/b, whose standby on n2 is 40 seconds old. The test plays the
// controller.
type fixture struct {
	volumeclient.Operator
	t       *testing.T
	cluster *sdktest.Cluster
	out     strings.Builder
}

func run(t *testing.T, test func(*fixture)) {
	t.Helper()
	randtest.Bubble(t, func(t *testing.T) {
		f := &fixture{t: t, cluster: sdktest.New(t)}
		f.Operator = volumeclient.Operator{Client: f.cluster.Client(t), Out: &f.out}
		f.must(sdk.Create(t.Context(), f.Client, &corev1.Node{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}}))
		f.setReady(corev1.ConditionTrue)
		for _, name := range []string{"a", "b"} {
			claim := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: name, UID: types.UID(name)}
			pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "n1")
			localvolume.SetPlacement(pv, placement{Epoch: 3, Standby: "n2", Group: "pvc-a"})
			claim.UID, claim.Spec.VolumeName = "", pv.Name
			f.must(sdk.Create(t.Context(), f.Client, pv))
			f.must(sdk.Create(t.Context(), f.Client, claim))
			f.must(sdk.MergePatch[*corev1.PersistentVolumeClaim](t.Context(), f.Client, "shop", name, "status", map[string]any{"status": corev1.PersistentVolumeClaimStatus{
				Phase:      corev1.ClaimBound,
				Conditions: []corev1.PersistentVolumeClaimCondition{{Type: localvolume.ConditionStandby, Status: corev1.ConditionTrue, LastProbeTime: metav1.Now()}},
			}}))
		}
		time.Sleep(40 * time.Second)
		test(f)
	})
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) setReady(status corev1.ConditionStatus) {
	f.must(sdk.MergePatch[*corev1.Node](f.t.Context(), f.Client, "", "n1", "status",
		map[string]any{"status": map[string]any{"conditions": []corev1.NodeCondition{{Type: corev1.NodeReady, Status: status}}}}))
}

func (f *fixture) get(name string) *volume {
	pv, err := f.Find(f.t.Context(), "shop", name)
	f.must(pv, err)
	return pv
}

// place writes a placement. A host ends the requests, and becomes the primary.
func (f *fixture) place(name, host string, p placement) {
	pv := f.get(name)
	localvolume.SetPlacement(pv, p)
	if host != "" {
		pv.Spec.NodeAffinity = localvolume.Affinity(host)
		delete(pv.Annotations, localvolume.AnnotationMoveTo)
		delete(pv.Annotations, localvolume.AnnotationPromote)
	}
	f.must(sdk.Update(f.t.Context(), f.Client, pv))
	time.Sleep(time.Second)
}

// start runs a command. The returned function waits for it, and checks its error and its output.
func (f *fixture) start(command func() error) func(wantError string, want ...string) {
	done := make(chan error, 1)
	go func() { done <- command() }()
	time.Sleep(1100 * time.Millisecond)
	return func(wantError string, want ...string) {
		f.t.Helper()
		if err := <-done; (err != nil) != (wantError != "") || (err != nil && !strings.Contains(err.Error(), wantError)) {
			f.t.Errorf("got error %v, want %q", err, wantError)
		}
		for _, text := range want {
			if !strings.Contains(f.out.String(), text) {
				f.t.Errorf("the output lacks %q:\n%s", text, &f.out)
			}
		}
		f.requests("a", "", "")
	}
}

func (f *fixture) requests(name, move, promote string) {
	f.t.Helper()
	if a := f.get(name).Annotations; a[localvolume.AnnotationMoveTo] != move || a[localvolume.AnnotationPromote] != promote {
		f.t.Errorf("%s has %v, want move-to %q and promote %q", name, a, move, promote)
	}
}

func TestMoveShowsProgress(t *testing.T) {
	run(t, func(f *fixture) {
		f.place("a", "", placement{Epoch: 3, Reason: localvolume.ProblemMoveFailed, Problem: "The move failed: an earlier failure"})
		pv := f.get("pvc/a")
		wait := f.start(func() error { return f.Move(f.t.Context(), pv, "n3") })
		f.requests("a", "n3", "")
		f.place("a", "", placement{Epoch: 3, Move: &localvolume.Move{To: "n3"}})
		f.place("a", "", placement{Epoch: 3, Move: &localvolume.Move{To: "n3"}, Problem: "The move is waiting: a budget", Reason: localvolume.ProblemMoveWaiting})
		f.place("a", "", placement{Epoch: 3, Move: &localvolume.Move{To: "n3"}, Problem: "Reworded", Reason: localvolume.ProblemMoveWaiting})
		f.place("a", "", placement{Epoch: 3, Move: &localvolume.Move{To: "n3", Stopping: true}})
		f.place("a", "n3", placement{Epoch: 4})
		wait("", "copying to node n3", "waiting: a budget", "Reworded", "stopping the pods", "moved from node n1 to node n3")
	})
}

func TestMoveEndsOtherwise(t *testing.T) {
	for want, end := range map[string]func(*fixture, context.CancelFunc){
		"failed: no capacity": func(f *fixture, _ context.CancelFunc) {
			f.place("a", "n1", placement{Epoch: 3, Reason: localvolume.ProblemMoveFailed, Problem: "The move failed: no capacity"})
		},
		"shop/a: Reworded": func(f *fixture, _ context.CancelFunc) {
			f.place("a", "n1", placement{Epoch: 3, Problem: "Reworded", Reason: localvolume.ProblemMoveFailed})
		},
		"was promoted": func(f *fixture, _ context.CancelFunc) {
			f.place("a", "n2", placement{Epoch: 4, Former: []localvolume.Former{{Node: "n1", Diverged: true}}})
		},
		"canceled by another client": func(f *fixture, _ context.CancelFunc) {
			other := f.Operator
			other.Out = &strings.Builder{}
			f.must(nil, other.Cancel(f.t.Context(), f.get("b"), localvolume.AnnotationMoveTo))
		},
		"interrupted; the move was canceled": func(_ *fixture, interrupt context.CancelFunc) { interrupt() },
	} {
		run(t, func(f *fixture) {
			ctx, cancel := context.WithCancel(f.t.Context())
			defer cancel()
			pv := f.get("a")
			wait := f.start(func() error { return f.Move(ctx, pv, "") })
			end(f, cancel)
			wait(want)
		})
	}
}

func TestMoveAllMovesAGroupOnce(t *testing.T) {
	run(t, func(f *fixture) {
		wait := f.start(func() error { return f.MoveAll(f.t.Context(), "n1", "") })
		f.requests("a", localvolume.AnyNode, "")
		f.place("b", "n2", placement{Epoch: 4})
		f.place("a", "n2", placement{Epoch: 4})
		wait("", "is cordoned", "shop/b: moved", "not the primary of any volume")
		f.requests("b", "", "")
	})
}

func TestPromoteNeedsConfirmation(t *testing.T) {
	run(t, func(f *fixture) {
		f.setReady(corev1.ConditionUnknown)
		pv := f.get("a")
		f.start(func() error {
			return f.Promote(f.t.Context(), pv, false, func() error { return errors.New("declined") })
		})(
			"declined", "shop/b: writes after 2000-01-01 00:00:00 UTC (40s ago) are lost", "node n1 is powered off")
		f.start(func() error { return f.Promote(f.t.Context(), pv, true, nil) })("")
		wait := f.start(func() error { return f.Promote(f.t.Context(), pv, false, func() error { return nil }) })
		f.requests("a", "", "3")
		f.place("a", "n2", placement{Epoch: 4})
		wait("", "node n2 is now the primary")
		// The confirmation for epoch 3 must not promote the next standby.
		f.start(func() error { return f.Promote(f.t.Context(), pv, false, func() error { return nil }) })("")
	})
}

func TestPromoteMovesFromAReadyNode(t *testing.T) {
	run(t, func(f *fixture) {
		pv := f.get("a")
		wait := f.start(func() error { return f.Promote(f.t.Context(), pv, false, nil) })
		f.requests("a", "n2", "")
		f.setReady(corev1.ConditionUnknown)
		wait("run the command again", "no write is lost")
	})
}

func TestList(t *testing.T) {
	run(t, func(f *fixture) {
		list := func() error {
			l, err := volumeclient.List(f.t.Context(), f.Client, "shop", func(context.Context, string) (map[string]int64, error) {
				return map[string]int64{"shop/a": 2048}, nil
			})
			if err != nil {
				return err
			}
			f.out.Reset()
			f.out.WriteString(strings.Join(l.Notes, "\n") + "\n")
			return l.Print(&f.out)
		}
		f.place("b", "", placement{Standby: "n2", Move: &localvolume.Move{To: "n3"}, Problem: "bad \x1b[2J"})
		f.start(list)("", "2.0 KiB", "n2, 41s old", "n1 -> n3", "shop/b: bad ", "Backups are not shown")
		if strings.Contains(f.out.String(), "\x1b") {
			f.t.Error("the output has an escape sequence")
		}
		time.Sleep(5 * time.Minute)
		f.start(list)("", "old, stale")
		f.cluster.Fail(func(_ string, request any) error {
			if r, ok := request.(*apiv1.ListRequest); ok && r.GetType() == sdk.TypeNameOf[*volume]() {
				return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("persistentvolumes"), "", errors.New("denied")))
			}
			return nil
		})
		f.start(list)("", "s old", "You cannot list PersistentVolumes")
	})
}
