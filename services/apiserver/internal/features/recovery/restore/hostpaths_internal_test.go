package restore

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
)

// InspectHostPath finds every path on the holder, and an empty directory on other nodes.
func (w *world) InspectHostPath(ctx context.Context, node *corev1.Node, _ string) (exists, hasData bool, err error) {
	hasData, err = w.HasData(ctx, node, "")
	return true, hasData, err
}

func onHost(node string) corev1.PodSpec {
	return corev1.PodSpec{
		NodeName:   node,
		Containers: []corev1.Container{{Name: "c", Image: "i", VolumeMounts: []corev1.VolumeMount{{Name: "v", MountPath: "/data"}}}},
		Volumes:    []corev1.Volume{{Name: "v", HostPath: &corev1.HostPathVolumeSource{Path: "/srv/files"}}},
	}
}

func TestNamespaceRestoreChecksHostPaths(t *testing.T) {
	for name, c := range map[string]struct {
		node, holder, silent string
		keepExisting         bool
		problem              string
	}{
		"present":        {node: "old", holder: "old"},
		"empty":          {node: "old", problem: "is empty on node old"},
		"accepted":       {node: "old", keepExisting: true},
		"node is silent": {node: "old", holder: "old", silent: "old", problem: "could not check"},
		"node is gone":   {node: "gone", holder: "old", problem: "no node"},
		"not pinned":     {holder: "old", problem: "on node other"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.addNode("other")
				w.holder, w.silent = c.holder, c.silent
				labels := map[string]string{"app": "files"}
				w.create(&appsv1.Deployment{Namespace: "default", Name: "files", Spec: appsv1.DeploymentSpec{
					Selector: &metav1.LabelSelector{MatchLabels: labels},
					Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: onHost(c.node)},
				}})
				deployment := func() *appsv1.Deployment {
					return stored.Get[appsv1.Deployment](w.view(), "deployments.apps", "default", "files")
				}
				n := w.newNamespace(&volumev1.RestoreNamespaceRequest{Namespace: "default", KeepExisting: c.keepExisting})
				must(t, n.extract(w.view(), "b", &backup.Summary{Server: "s"}))
				_, err := w.objects.Transact(w.ctx(), w.remove(deployment()), false)
				must(t, err)
				var message string
				n.send = func(r *report) error {
					if r.GetSubject() == "Deployment/files" {
						message = r.GetMessage()
					}
					return nil
				}
				must(t, n.restore(w.ctx()))
				if runs := *deployment().Spec.Replicas > 0; runs != (c.problem == "") || !strings.Contains(message, c.problem) {
					t.Errorf("runs: %t: %s", runs, message)
				}
			})
		})
	}
}

func TestRestoredClusterExpectsItsHostPaths(t *testing.T) {
	for newMachines, nodes := range map[bool][]string{false: {"old"}, true: nil} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.create(&corev1.Pod{Namespace: "default", Name: "before", Spec: onHost("old")})
			var lost []string
			c := Cluster{From: w.from, NewMachines: newMachines, Out: t.Output(), Lost: func(title string) { lost = append(lost, title) }}
			must(t, c.Preparer(t.Context(), "s", w.config.DataDir)(w.view(), w.replica.Store(), &backup.Summary{}))
			if slices.Contains(lost, "host path old:/srv/files") != newMachines {
				t.Errorf("new machines: %t: lost %v", newMachines, lost)
			}
			w.create(&corev1.Pod{Namespace: "default", Name: "after", Spec: onHost("")})
			for _, name := range []string{"before", "after"} {
				got := poddata.ExpectedBy(stored.Get[corev1.Pod](w.view(), "pods", "default", name))
				if len(got) != 1 || got[0].Path != "/srv/files" || !slices.Equal(got[0].Nodes, nodes) {
					t.Errorf("new machines: %t: pod %s expects %v", newMachines, name, got)
				}
			}
		})
	}
}

func TestHostPathOfSeveralNodesNeedsAChoice(t *testing.T) {
	records := map[string]backup.Volume{"1": {Node: "a", HostPath: "/srv"}, "2": {Node: "b", HostPath: "/srv"}, "3": {Claim: "data"}}
	if _, err := selectHostPath(records, "", "/srv"); err == nil {
		t.Error("one of two nodes was chosen")
	}
	for path, want := range map[string]string{"/srv": "b", "/srv/db": "b", "/srv2": ""} {
		if v, err := selectHostPath(records, "b", path); err != nil || v.Node != want {
			t.Errorf("%s: selected %+v: %v", path, v, err)
		}
	}
}
