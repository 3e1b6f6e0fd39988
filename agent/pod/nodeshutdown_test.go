package pod_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod"
)

// unmounts records when each pod's volumes are unmounted for a shutdown.
type unmounts struct {
	pod.Volumes
	at map[string]time.Time
}

func (u unmounts) Halt(_ context.Context, podUIDs []string) {
	for _, uid := range podUIDs {
		u.at[uid] = time.Now()
	}
}

// Each pod runs its hooks, and gets the shorter of its own grace period and that of its priority. The pods restart
// after the boot.
func TestNodeShutdownStopsPodsByPriority(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for _, p := range []struct {
			name     string
			priority int32
			command  []string
			own      int64 // grace period
			hook     int64 // a sleep before it ends
		}{
			{"below", -10, []string{"linger", "3"}, 30, 0},
			{"driver", 0, []string{"linger", "1"}, 30, 0},
			{"mounter", 0, []string{"linger", "1"}, 30, 0},
			{"web", 0, []string{"linger", "4"}, 30, 2},
			{"deaf", 0, []string{"ignore-term"}, 5, 0},
			{"slow", 0, []string{"ignore-term"}, 600, 0},
			{"dns", 2000000000, []string{"linger", "1"}, 30, 0},
			{"stuck", 2000001000, []string{"ignore-term"}, 600, 0},
		} {
			r.apply(with(simple(p.name, p.command...), func(obj *corev1.Pod) {
				obj.Spec.Priority, obj.Spec.TerminationGracePeriodSeconds = &p.priority, &p.own
				if p.name == "driver" {
					registry := &corev1.HostPathVolumeSource{Path: "/var/lib/kubelet/plugins_registry/"}
					obj.Spec.Volumes = []corev1.Volume{{Name: "registry", HostPath: registry}}
				}
				if p.name == "mounter" {
					obj.Spec.Volumes = []corev1.Volume{{Name: "pods", EmptyDir: &corev1.EmptyDirVolumeSource{}}}
					obj.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{Privileged: new(true)}
					obj.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "pods", MountPath: "/pods", MountPropagation: new(corev1.MountPropagationBidirectional)}}
				}
				if p.hook > 0 {
					obj.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: p.hook}}}
				}
			}))
		}
		r.after(5 * time.Second)
		r.end()
		begin, config, unmounted := time.Now(), r.config(), map[string]time.Time{}
		config.Volumes = unmounts{config.Volumes, unmounted}
		if err := pod.Halt(t.Context(), config, r.cluster.all(), []pod.ShutdownPeriod{{Priority: 2000000000, Grace: 10 * time.Second}, {Priority: 0, Grace: 20 * time.Second}}); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]time.Duration{"below": 3, "web": 6, "deaf": 5, "slow": 20, "dns": 21, "stuck": 30, "driver": 31, "mounter": 31} {
			state, err := r.runtime.Pod(t.Context(), "uid-"+name)
			if err != nil || len(state.Containers) != 1 {
				t.Fatalf("%s: %+v, %v", name, state, err)
			}
			if took := state.Containers[0].FinishedAt.Sub(begin); took != want*time.Second {
				t.Errorf("%s ended after %v, want %v", name, took, want*time.Second)
			}
		}
		for name, want := range map[string]time.Duration{"web": 20, "dns": 30} {
			if took := unmounted["uid-"+name].Sub(begin); took != want*time.Second {
				t.Errorf("the volumes of %s were unmounted after %v, want %v", name, took, want*time.Second)
			}
		}
		r.runtime.Reboot()
		r.start()
		r.after(5 * time.Second)
		for _, p := range r.cluster.all() {
			if p.Status.Phase != corev1.PodRunning || r.main(p.Name).State.Running == nil {
				t.Errorf("%s is %s after the machine is back: %+v", p.Name, p.Status.Phase, r.main(p.Name))
			}
		}
	})
}

// A pod without a priority has priority 0, which may be below that of every period.
func TestEachPodHasAShutdownPeriod(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("none", "serve"))
		r.apply(with(simple("low", "serve"), func(p *corev1.Pod) { p.Spec.Priority = ptr.To[int32](-1) }))
		r.after(time.Second)
		r.end()
		if err := pod.Halt(t.Context(), r.config(), r.cluster.all(), []pod.ShutdownPeriod{{Priority: 1000, Grace: time.Second}}); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"none", "low"} {
			if state, err := r.runtime.Pod(t.Context(), "uid-"+name); err != nil || fmt.Sprint(state.Containers[0].ExitCode) != "143" {
				t.Errorf("%s: %+v, %v", name, state.Containers, err)
			}
		}
		r.start()
	})
}
