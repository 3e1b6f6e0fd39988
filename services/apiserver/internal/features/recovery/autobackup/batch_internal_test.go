package autobackup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/backuphook"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
)

// addAnnotated is addVolume for a PVC with an annotation.
func (w *volumeWorld) addAnnotated(name, node, key, value string) {
	w.addVolume(name, node)
	claim := stored.Get[corev1.PersistentVolumeClaim](w.store.View(), "persistentvolumeclaims", "shop", name)
	claim.Annotations = map[string]string{key: value}
	w.put("persistentvolumeclaims", claim)
}

// coordinate replaces the coordinator with one that has a result, and calls the nodes in turn.
func (w *volumeWorld) coordinate(result func(instant.Request) (together bool, err error)) {
	w.data.Capture = func(ctx context.Context, r instant.Request) (bool, error) {
		together, err := result(r)
		for i := range r.Nodes {
			w.capturing.Lock()
			r.Capture(ctx, i, "barrier")
			w.capturing.Unlock()
		}
		return together || len(r.Nodes) == 1, err
	}
}

// outcome lists volumes. "!" marks a failure, and "~" the label.
func (w *volumeWorld) outcome(names ...string) string {
	var words []string
	for _, name := range names {
		switch r := w.record(name); {
		case r.Error != "" || r.Snapshot == "":
			name += "!"
		case r.Inconsistent:
			name += "~"
		}
		words = append(words, name)
	}
	return strings.Join(words, " ")
}

func TestApplicationIsCapturedTogether(t *testing.T) {
	for name, tc := range map[string]struct {
		nodeOfC, broken string
		together        bool
		wantNodes       int
		wantOutcome     string
	}{
		"one instant":    {"m", "", true, 2, "a b c other"},
		"failed barrier": {"m", "", false, 2, "a~ b~ c~ other"},
		"lost node":      {"gone", "", true, 2, "a~ b~ c! other"},
		"broken volume":  {"m", "pvc-c", true, 2, "a~ b~ c! other"},
	} {
		t.Run(name, func(t *testing.T) {
			inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
				w.addNode("m", nodefeatures.Declared()...)
				for name, node := range map[string]string{"a": "n", "b": "m", "c": tc.nodeOfC} {
					w.addAnnotated(name, node, inventorymeta.Annotation, "shop/app")
				}
				w.addVolume("other", "n")
				w.broken[tc.broken] = errors.New("broken")
				var nodes int
				w.coordinate(func(r instant.Request) (bool, error) {
					w.locked(func() { nodes = max(nodes, len(r.Nodes)) })
					return tc.together, nil
				})
				s, _ := w.start("s1", t.TempDir(), 0, true)
				w.now(s)
				if got := w.outcome("a", "b", "c", "other"); got != tc.wantOutcome || nodes != tc.wantNodes {
					t.Errorf("got %s from %d nodes, want %s from %d", got, nodes, tc.wantOutcome, tc.wantNodes)
				}
			})
		})
	}
}

func TestHelmReleaseIsCapturedTogether(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		const key = "meta.helm.sh/release-name"
		w.addAnnotated("a", "n", key, "wiki")
		w.addAnnotated("b", "n", key, "blog")
		w.addVolume("data-db-0", "n")
		w.put("statefulsets.apps", &appsv1.StatefulSet{
			Namespace: "shop", Name: "db", Annotations: map[string]string{key: "wiki"},
			Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{Name: "data"}}},
		})
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		if !slices.Equal(w.groups, []string{"adata-db-0", "b"}) {
			t.Error(w.groups)
		}
	})
}

func TestFailedHookFailsItsGroup(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		for _, name := range []string{"a", "b"} {
			w.addAnnotated(name, "n", inventorymeta.Annotation, "shop/app")
			w.addPod(name, name)
		}
		pod := stored.Get[corev1.Pod](w.store.View(), "pods", "shop", "a")
		pod.Annotations = map[string]string{backuphook.Pre.Key("command"): "dump"}
		w.put("pods", pod)
		w.coordinate(func(r instant.Request) (bool, error) {
			if len(r.Pods) > 0 {
				return false, errors.New("the dump failed")
			}
			return true, nil
		})
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=FAILED b=PROTECTED")
		failure := volumeFailures(w.store.View(), s.target().own.Place)
		if got := w.outcome("a", "b"); got != "a! b~" || oneLine(failure) != "shop/a: the dump failed" {
			t.Error(got, failure)
		}
	})
}
