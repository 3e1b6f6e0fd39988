package pod_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestPodFailsAtItsActiveDeadline(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := simple("short", "serve")
		seconds := int64(60)
		p.Spec.ActiveDeadlineSeconds = &seconds
		r.apply(p)
		r.after(58 * time.Second)
		if p := r.pod("short"); p.Status.Phase != corev1.PodRunning {
			t.Fatalf("before its deadline: %+v", p.Status)
		}
		r.after(2 * time.Minute)
		s := r.pod("short").Status
		if s.Phase != corev1.PodFailed || s.Reason != "DeadlineExceeded" || s.Message != "Pod was active on the node longer than the specified deadline" {
			t.Errorf("after its deadline: %s %s: %s", s.Phase, s.Reason, s.Message)
		}
		if s.ContainerStatuses[0].State.Terminated == nil {
			t.Errorf("its container: %+v", s.ContainerStatuses[0].State)
		}
		if n := r.cluster.countEvents("DeadlineExceeded: Pod was active on the node longer than the specified deadline"); n != 1 {
			t.Errorf("said %d times: %q", n, r.cluster.events)
		}
	})
}

func TestDeletionLeavesNothing(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("stubborn", "ignore-term"))
		r.apply(simple("polite", "serve"))
		var last corev1.PodStatus
		r.cluster.onDelete = func(p *corev1.Pod) {
			if p.Name == "polite" {
				last = p.Status
			}
		}
		r.cluster.remove("polite", 30)
		r.cluster.remove("stubborn", 7)
		r.after(6 * time.Second)
		if r.cluster.get("polite") != nil {
			t.Error("a pod that ended at once is still there")
		}
		if r.cluster.get("stubborn") == nil {
			t.Error("a pod was removed before its grace")
		}
		if c := last.ContainerStatuses; last.Phase != corev1.PodFailed || len(c) != 1 || c[0].State.Terminated.ExitCode != 143 {
			t.Errorf("last status %+v", last)
		}
		r.after(2 * time.Second)
		if r.cluster.get("stubborn") != nil {
			t.Error("a pod outlives its grace")
		}
		r.empty()
		if r.cluster.countEvents("Killing: Stopping container main") != 2 {
			t.Errorf("events %q", r.cluster.events)
		}
	})
}

func TestGracePeriodCanBeShortened(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "ignore-term"))
		r.cluster.remove("web", 600)
		r.after(5 * time.Second)
		r.cluster.remove("web", 6)
		r.after(2 * time.Second)
		if r.cluster.get("web") != nil {
			t.Error("a shorter grace does not hasten the end")
		}
	})
}

func TestSidecarsTerminateLastInReverseOrder(t *testing.T) {
	for name, tc := range map[string]struct {
		begin func(r *rig)
		grace int64
		want  map[string]time.Duration // from the beginning of the end
	}{
		"when the others have ended":    {func(r *rig) { r.runtime.Kill("uid-web", "main", 0) }, 30, map[string]time.Duration{"second": 3 * time.Second, "first": 6 * time.Second}},
		"when the pod is deleted":       {func(r *rig) { r.cluster.remove("web", 30) }, 30, map[string]time.Duration{"main": 3 * time.Second, "second": 6 * time.Second, "first": 9 * time.Second}},
		"when there is not time enough": {func(r *rig) { r.cluster.remove("web", 4) }, 4, map[string]time.Duration{"main": 3 * time.Second, "second": 5 * time.Second, "first": 6 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.apply(with(simple("web", "linger", "3"), func(p *corev1.Pod) {
					p.Spec.RestartPolicy, p.Spec.TerminationGracePeriodSeconds = corev1.RestartPolicyNever, &tc.grace
					always := corev1.ContainerRestartPolicyAlways
					for _, name := range []string{"first", "second"} {
						p.Spec.InitContainers = append(p.Spec.InitContainers, corev1.Container{Name: name, Image: "busybox", Command: []string{"linger", "3"}, RestartPolicy: &always})
					}
				}))
				r.after(5 * time.Second)
				var last corev1.PodStatus
				r.cluster.onDelete = func(p *corev1.Pod) { last = p.Status }
				began := time.Now()
				tc.begin(r)
				r.after(time.Minute)
				if last.Phase == "" {
					last = r.pod("web").Status
				}
				for _, s := range append(last.InitContainerStatuses, last.ContainerStatuses...) {
					want, ok := tc.want[s.Name]
					if !ok {
						continue
					}
					if end := s.State.Terminated; end == nil || end.FinishedAt.Sub(began) != want {
						t.Errorf("%s ended with %+v, want after %v", s.Name, s.State.Terminated, want)
					}
				}
			})
		})
	}
}

// A debugging shell ignores SIGTERM.
func TestEphemeralContainersDelayNoSidecar(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		always := corev1.ContainerRestartPolicyAlways
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.InitContainers = []corev1.Container{{Name: "side", Image: "busybox", Command: []string{"linger", "3"}, RestartPolicy: &always}}
			p.Spec.EphemeralContainers = []corev1.EphemeralContainer{{
				Name: "shell", Image: "busybox", Command: []string{"ignore-term"}}}
		}))
		r.after(5 * time.Second)
		var last corev1.PodStatus
		r.cluster.onDelete = func(p *corev1.Pod) { last = p.Status }
		began := time.Now()
		r.cluster.remove("web", 30)
		r.after(time.Minute)
		for name, tc := range map[string]struct {
			of   []corev1.ContainerStatus
			want time.Duration
		}{"side": {last.InitContainerStatuses, 3 * time.Second}, "shell": {last.EphemeralContainerStatuses, 30 * time.Second}} {
			if len(tc.of) != 1 || tc.of[0].State.Terminated == nil || tc.of[0].State.Terminated.FinishedAt.Sub(began) != tc.want {
				t.Errorf("%s ended with %+v, want after %v", name, tc.of, tc.want)
			}
		}
	})
}

func TestSidecarsDoNotDetermineThePhase(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		always := corev1.ContainerRestartPolicyAlways
		job := func(name string) *corev1.Pod {
			return with(simple(name, "linger", "1"), func(p *corev1.Pod) {
				p.Spec.RestartPolicy = corev1.RestartPolicyNever
				p.Spec.InitContainers = []corev1.Container{{Name: "side", Image: "busybox", Command: []string{"ignore-term"}, RestartPolicy: &always}}
			})
		}
		r.apply(job("done"))
		r.apply(job("deleted"))
		var last corev1.PodStatus
		r.cluster.onDelete = func(p *corev1.Pod) { last = p.Status }
		r.after(time.Second)
		r.runtime.Kill("uid-done", "main", 0)
		r.cluster.remove("deleted", 10)
		r.after(5 * time.Second)
		if s := r.pod("done").Status; s.Phase != corev1.PodRunning || s.ContainerStatuses[0].State.Terminated == nil {
			t.Errorf("while its sidecar ends the pod is %s, its container %+v", s.Phase, s.ContainerStatuses[0].State)
		}
		r.after(time.Minute)
		if s := r.pod("done").Status; s.Phase != corev1.PodSucceeded || s.InitContainerStatuses[0].State.Terminated.ExitCode != 137 {
			t.Errorf("in the end the pod is %s, its sidecar %+v", s.Phase, s.InitContainerStatuses[0].State)
		}
		if last.Phase != corev1.PodSucceeded {
			t.Errorf("the deleted pod whose container ended well was %s", last.Phase)
		}
	})
}

func TestStrayDirectoryRemovesNoPodsFiles(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{{Name: "data", EmptyDir: &corev1.EmptyDirVolumeSource{}}}
		}))
		file := filepath.Join(r.dir, "pods/uid-web/volumes/data/file")
		if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Mkdir(filepath.Join(r.dir, "pods/copy_"), 0o700)); err != nil {
			t.Fatal(err)
		}
		r.after(2 * time.Minute)
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	})
}
