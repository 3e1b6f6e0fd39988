package localvolume_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/compat/volumetext"
	"github.com/musterhq/muster/internal/model/finding"
	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/features/localvolume"
)

// withoutReason returns a volume as the API server stores it below feature level 5.
func withoutReason(pv *corev1.PersistentVolume) *corev1.PersistentVolume {
	pv = pv.DeepCopy()
	p := model.PlacementOf(pv)
	p.Reason = ""
	p.Cause = finding.Finding{}
	model.SetPlacement(pv, p)
	return pv
}

// checkReasons checks that each written problem has a reason, and that readers of its text find the same reason.
func checkReasons(t *testing.T, name string, steps []localvolume.Step) {
	t.Helper()
	for _, s := range steps {
		for _, pv := range s.Write {
			p := model.PlacementOf(pv)
			parsed := volumetext.Reason(model.Placement{Problem: p.Problem})
			if p.Reason != parsed || (p.Reason == "") != (p.Problem == "") {
				t.Errorf("%s: %q has the reason %q, and its text has %q", name, p.Problem, p.Reason, parsed)
			}
		}
	}
}

func decide(w *world, pv *corev1.PersistentVolume, held ...volumebinding.Held) []localvolume.Step {
	g := localvolume.Group{Volumes: []*corev1.PersistentVolume{pv}, Pods: []*corev1.Pod{w.pod}, Held: held}
	return localvolume.Decide(g, w, time.Time{})
}

func TestProblemIsWrittenOnceAtEachFeatureLevel(t *testing.T) {
	w := newWorld()
	down("a")(w)
	written := decide(w, volume("0", `standby=true placement={"standby":"b"}`))[0].Write[0]
	for _, stored := range []*corev1.PersistentVolume{written, withoutReason(written)} {
		if steps := decide(w, stored); len(steps) > 0 {
			t.Errorf("%s is written again: %s", stored.Annotations[model.AnnotationPlacement], describe(steps))
		}
	}
}

func TestFailedRequestStaysVisible(t *testing.T) {
	for _, p := range []model.Placement{
		{Problem: "Reworded", Reason: model.ProblemPromotionFailed},
		{Problem: "The move failed: node b is cordoned"},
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
