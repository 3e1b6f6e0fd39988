package autobackup

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/poddata"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
)

const (
	include = backupv1.HostPathPolicy_HOST_PATH_POLICY_INCLUDE
	exclude = backupv1.HostPathPolicy_HOST_PATH_POLICY_EXCLUDE
	reset   = backupv1.HostPathPolicy_HOST_PATH_POLICY_NONE
)

// addHostPod creates a pod on node n with the PVC a and some host paths.
func (w *volumeWorld) addHostPod(paths ...string) {
	pod := &corev1.Pod{Namespace: "shop", Name: "p", Spec: corev1.PodSpec{NodeName: "n", Containers: make([]corev1.Container, 1)}}
	pod.Spec.Volumes = []corev1.Volume{{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "a"}}}
	pod.Spec.Containers[0].VolumeMounts = make([]corev1.VolumeMount, 1)
	for _, path := range paths {
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: path, HostPath: &corev1.HostPathVolumeSource{Path: path}})
		pod.Spec.Containers[0].VolumeMounts = append(pod.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: path})
	}
	w.put("pods", pod)
}

func (w *volumeWorld) setPolicy(s *Service, node, path string, policy backupv1.HostPathPolicy) error {
	_, err := s.SetHostPathPolicy(w.t.Context(), &backupv1.SetHostPathPolicyRequest{Node: node, Path: path, Policy: policy})
	return err
}

func (w *volumeWorld) expectHostPaths(s *Service, want string) {
	w.t.Helper()
	var got []string
	for _, v := range must(s.GetStatus(w.t.Context(), &backupv1.GetStatusRequest{HostPaths: true})).GetVolumes() {
		got = append(got, fmt.Sprint(v.GetName(), "=", strings.TrimPrefix(v.GetState().String(), "VOLUME_STATE_"), v.GetWorkloads()))
	}
	if strings.Join(got, " ") != want {
		w.t.Errorf("host paths are %v, want %s", got, want)
	}
}

func TestHostPathsAreBackedUpOnRequest(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addNode("n", nodefeatures.Declared()...)
		w.addVolume("a", "n")
		w.addHostPod("/srv/app/db", "/mnt/media", "/var/run/docker.sock")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		w.now(s)
		w.expect(s, "a=PROTECTED")
		w.expectHostPaths(s, "n:/mnt/media=UNPROTECTED[shop/pod/p] n:/srv/app/db=UNPROTECTED[shop/pod/p]")
		if problem := places(s)[0].GetProblem(); problem != "" || !slices.Equal(w.groups, []string{"a"}) {
			t.Errorf("without a decision, the groups are %v: %s", w.groups, problem)
		}

		must(0, w.setPolicy(s, "n", "/srv/app/", include))
		must(0, w.setPolicy(s, "n", "/mnt", exclude))
		w.groups = nil
		w.now(s)
		w.expectHostPaths(s, "n:/mnt=EXCLUDED[shop/pod/p] n:/srv/app=PROTECTED[shop/pod/p]")
		if want := "a" + hostpaths.Handle("n", "/srv/app"); !slices.Equal(w.groups, []string{want}) {
			t.Errorf("the groups are %v, want %s", w.groups, want)
		}

		must(0, w.setPolicy(s, "n", "/srv/app", reset))
		w.expectHostPaths(s, "n:/mnt=EXCLUDED[shop/pod/p] n:/srv/app/db=UNPROTECTED[shop/pod/p]")
	})
}

func TestHostPathPoliciesAreChecked(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addNode("n") // Its agent declares no features.
		s, _ := w.start("s1", t.TempDir(), 0, true)
		must(0, w.setPolicy(s, "n", "/srv", include))
		must(0, w.setPolicy(s, "n", "/mnt/media", exclude))
		for _, c := range []struct {
			node, path string
			policy     backupv1.HostPathPolicy
		}{
			{"n", "/", include}, {"n", "/srv/..", include}, {"n", "data", include}, {"gone", "/data", include},
			{"n", "/mnt", include}, {"n", "/srv/media", exclude}, {"n", "/srv/db", reset}, {"n", "/data", 0},
		} {
			if w.setPolicy(s, c.node, c.path, c.policy) == nil {
				t.Errorf("%v was accepted", c)
			}
		}
		w.now(s)
		if problem := places(s)[0].GetProblem(); !strings.Contains(problem, "current Muster agent") || len(w.groups) > 0 {
			t.Errorf("an old agent got %v: %s", w.groups, problem)
		}
	})
}

func TestDirectoryOfAPersistentVolumeIsAHostPath(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addNode("n", nodefeatures.Declared()...)
		w.addVolume("a", "n", func(pv *corev1.PersistentVolume) {
			pv.Spec.PersistentVolumeSource = corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: "/srv/db"}}
		})
		w.addHostPod("/srv/wal")
		s, _ := w.start("s1", t.TempDir(), 0, true)
		must(0, w.setPolicy(s, "n", "/srv/wal", include))
		w.expect(s, "a=UNPROTECTED")
		must(0, w.setPolicy(s, "n", "/srv/db", include))
		w.now(s)
		w.expect(s, "a=EXCLUDED")
		if len(w.groups) != 1 {
			t.Errorf("the directories of one pod are in the groups %v", w.groups)
		}
	})
}

func TestBackupsDoNotContainTheirDestination(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addNode("s1", nodefeatures.Declared()...)
		dir := t.TempDir()
		w.mount = dir
		s, _ := w.start("s1", t.TempDir(), 0, false)
		if w.setPolicy(s, "s1", dir, include) == nil {
			t.Error("the destination was included")
		}
		must(s.apply(t.Context(), hostpaths.Policy{Node: "s1", Path: dir, Include: true}.Put()))
		w.now(s)
		w.expectHostPaths(s, "s1:"+dir+"=FAILED[]")
	})
}

func TestOnlyIncludedHostPathsAreGuarded(t *testing.T) {
	inVolumeWorld(t, level.Floor, func(t *testing.T, w *volumeWorld) {
		w.addNode("n", nodefeatures.Declared()...)
		s, _ := w.start("s1", t.TempDir(), 0, true)
		must(0, os.WriteFile(w.disk+"/rows", []byte("data"), 0o600))
		must(0, w.setPolicy(s, "n", "/srv/a", include))
		must(0, w.setPolicy(s, "n", "/srv/b", include))
		must(0, w.setPolicy(s, "n", "/srv/c", include))
		w.now(s)
		rejoining := func() []poddata.Expected { return hostpaths.BackedUp(hostpaths.In(w.store.View()), "n") }
		node := stored.Get[corev1.Node](w.store.View(), "nodes", "", "n")
		poddata.SetExpected(&node.ObjectMeta, rejoining())
		expect(t, "guarded paths", len(poddata.ExpectedBy(node)), "3")
		w.put("nodes", node)

		must(0, w.setPolicy(s, "n", "/srv/a", exclude))
		must(0, w.setPolicy(s, "n", "/srv/b", reset))
		must(0, w.setPolicy(s, "n", "/srv/c", include))
		node = stored.Get[corev1.Node](w.store.View(), "nodes", "", "n")
		expect(t, "the Node", poddata.EncodeExpected(poddata.ExpectedBy(node)), `[{"path":"/srv/c"}]`)
		expect(t, "a new Node", poddata.EncodeExpected(rejoining()), `[{"path":"/srv/c"}]`)
	})
}
