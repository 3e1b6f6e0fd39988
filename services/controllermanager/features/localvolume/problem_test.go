package localvolume_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/features/localvolume"
)

// withoutReason returns a volume whose problem has only its text.
func withoutReason(pv *corev1.PersistentVolume) *corev1.PersistentVolume {
	pv = pv.DeepCopy()
	p := model.PlacementOf(pv)
	p.Reason = ""
	p.Cause = finding.Finding{}
	model.SetPlacement(pv, p)
	return pv
}

// checkReasons checks that each written problem has a reason.
func checkReasons(t *testing.T, name string, steps []localvolume.Step) {
	t.Helper()
	for _, s := range steps {
		for _, pv := range s.Write {
			p := model.PlacementOf(pv)
			if (p.Reason == "") != (p.Problem == "") {
				t.Errorf("%s: %q has the reason %q", name, p.Problem, p.Reason)
			}
		}
	}
}

func decide(w *world, pv *corev1.PersistentVolume, held ...volumebinding.Held) []localvolume.Step {
	g := localvolume.Group{Volumes: []*corev1.PersistentVolume{pv}, Pods: []*corev1.Pod{w.pod}, Held: held}
	return localvolume.Decide(g, w, time.Time{})
}

func TestProblemIsWrittenOnce(t *testing.T) {
	w := newWorld()
	down("a")(w)
	written := decide(w, volume("0", `standby=true placement={"standby":"b"}`))[0].Write[0]
	if steps := decide(w, written); len(steps) > 0 {
		t.Errorf("%s is written again: %s", written.Annotations[model.AnnotationPlacement], describe(steps))
	}
	if steps := decide(w, withoutReason(written)); len(steps) != 1 {
		t.Errorf("a problem without its reason is followed by %s", describe(steps))
	}
}

func TestFailedRequestStaysVisible(t *testing.T) {
	for _, p := range []model.Placement{
		{Problem: "Reworded", Reason: model.ProblemPromotionFailed},
		{Problem: "The move failed: node b is cordoned", Reason: model.ProblemMoveFailed},
	} {
		pv := volume("0", "")
		model.SetPlacement(pv, p)
		steps := decide(newWorld(), pv)
		checkReasons(t, p.Problem, steps)
		if len(steps) != 1 || steps[0].Delay != time.Minute {
			t.Errorf("%q is followed by %s", p.Problem, describe(steps))
		}
	}
}

func TestProblemNamesItsCause(t *testing.T) {
	held := volumebinding.Held{Claim: &corev1.PersistentVolumeClaim{Name: "nfs"}}
	for want, steps := range map[finding.Finding][]localvolume.Step{
		model.CauseDataLost("pvc-0"):   decide(newWorld(), volume("0", `move-to=b data-lost=gone`)),
		model.CauseDeletedClaim("nfs"): decide(newWorld(), volume("0", `move-to=b`), held),
		{}:                             decide(newWorld(), volume("0", `move-to=d`)),
	} {
		if p := model.PlacementOf(steps[0].Write[0]); p.Cause != want {
			t.Errorf("%q has the cause %v, want %v", p.Problem, p.Cause, want)
		}
	}
}
