package pod_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestImageBackOff(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		w := r.main("web").State.Waiting
		if w == nil || w.Reason != "ErrImagePull" || !strings.HasSuffix(w.Message, "docker.io/library/busybox:latest: not found") {
			t.Fatalf("waiting %+v", w)
		}
		r.after(4 * time.Second)
		w = r.main("web").State.Waiting
		if w.Reason != "ImagePullBackOff" || !strings.HasPrefix(w.Message, `Back-off pulling image "busybox": ErrImagePull: `) {
			t.Errorf("waiting %+v", w)
		}
		r.after(26 * time.Second) // Pulls at 0, 10 and 30 s.
		if n := r.runtime.Pulls(); n != 3 {
			t.Errorf("%d pulls in 30 s, want 3", n)
		}
		r.runtime.Publish("busybox")
		r.after(time.Minute)
		if p := r.pod("web"); p.Status.Phase != corev1.PodRunning {
			t.Errorf("once the image is there: %+v", p.Status)
		}
	})
}

func TestContainerThatCannotBeCreatedWaitsWithAReason(t *testing.T) {
	tests := map[string]struct {
		change func(p *corev1.Pod)
		reason string
		words  string
	}{
		"never pull": {func(p *corev1.Pod) { p.Spec.Containers[0].ImagePullPolicy = corev1.PullNever },
			"ErrImageNeverPull", `Container image "busybox" is not present with pull policy of Never`},
		"image name": {func(p *corev1.Pod) { p.Spec.Containers[0].Image = "Busybox" },
			"InvalidImageName", `Failed to apply default image tag "Busybox": couldn't parse image name "Busybox": invalid reference format: repository name (library/Busybox) must be lowercase`},
		"config map": {func(p *corev1.Pod) {
			p.Spec.Containers[0].EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{Name: "cfg"}}}
		}, "CreateContainerConfigError", `configmap "cfg" not found`},
		"secret key": {func(p *corev1.Pod) {
			p.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "A", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
				Name: "there", Key: "k"}}}}
		}, "CreateContainerConfigError", `couldn't find key k in Secret default/there`},
		"non-root": {func(p *corev1.Pod) {
			yes := true
			p.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsNonRoot: &yes}
		}, "CreateContainerConfigError", `container has runAsNonRoot and image will run as root (pod: "web_default(uid-web)", container: main)`},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.cluster.secrets["there"] = &corev1.Secret{}
				p := simple("web", "serve")
				tc.change(p)
				r.apply(p)
				r.after(time.Second)
				if w := r.main("web").State.Waiting; w == nil || w.Reason != tc.reason || w.Message != tc.words {
					t.Errorf("waiting %+v, want %s: %s", w, tc.reason, tc.words)
				}
				if r.pod("web").Status.Phase != corev1.PodPending {
					t.Errorf("phase %s", r.pod("web").Status.Phase)
				}
			})
		})
	}
}

func TestContainerStartsWhenItsConfigMapIsCreated(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "print", "$(A)", "$(B)", "$$(A)"), func(p *corev1.Pod) {
			p.Spec.RestartPolicy = corev1.RestartPolicyNever
			p.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "A", ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{
				Name: "cfg", Key: "k"}}}}
		}))
		r.cluster.mu.Lock()
		r.cluster.maps["cfg"] = &corev1.ConfigMap{Data: map[string]string{"k": "value"}}
		r.cluster.mu.Unlock()
		r.after(20 * time.Second)
		b, err := os.ReadFile(r.dir + "/logs/default_web_uid-web/main/0.log")
		if err != nil || !strings.HasSuffix(string(b), "value $(B) $(A)\n") {
			t.Errorf("log %q, %v", b, err)
		}
	})
}

func TestRunAsGroupKeepsTheImagesUser(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsGroup: new(int64(3000))}
		}))
		if p := r.pod("web"); p.Status.Phase != corev1.PodRunning {
			t.Errorf("with runAsGroup alone: %+v", p.Status)
		}
	})
}

func TestPodWaitsIfTheNodeLacksItsRuntimeHandler(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for _, class := range []string{"runc", "vm"} {
			r.apply(with(simple(class, "serve"), func(p *corev1.Pod) { p.Spec.RuntimeClassName = &class }))
		}
		r.after(2 * time.Second)
		if p := r.pod("runc"); p.Status.Phase != corev1.PodRunning {
			t.Errorf("with the handler that every node has: %+v", p.Status)
		}
		if p := r.pod("vm"); p.Status.Phase != corev1.PodPending {
			t.Errorf("with a handler that the node has not: %+v", p.Status)
		}
		if r.cluster.countEvents(`FailedCreatePodSandBox: Failed to create pod sandbox: failed to get sandbox runtime: no runtime for "vm" is configured`) == 0 {
			t.Error("nothing is said of the handler that the node has not")
		}
	})
}

// Other nodes need the pod's IP for their NetworkPolicies.
func TestPodIPIsReportedBeforeContainersStart(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.SetPullTime(time.Minute)
		r.apply(simple("web", "serve"))
		r.after(time.Second)
		p := r.pod("web")
		if c := condition(p, corev1.PodReadyToStartContainers); p.Status.PodIP != "10.244.0.1" || c == nil || c.Status != corev1.ConditionTrue {
			t.Errorf("while the image is pulled: address %q, condition %+v", p.Status.PodIP, c)
		}
		if p.Status.Phase != corev1.PodPending {
			t.Errorf("phase %s", p.Status.Phase)
		}
	})
}

func TestDeletionInterruptsNetworkSetup(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.onAttach = func(ctx context.Context) error {
			<-ctx.Done()
			return fmt.Errorf("attach: %w", ctx.Err())
		}
		r.apply(simple("web", "serve"))
		r.cluster.remove("web", 0)
		r.after(time.Second)
		if p := r.cluster.get("web"); p != nil || len(r.cluster.events) > 0 {
			t.Errorf("pod %+v, events %q", p, r.cluster.events)
		}
	})
}

func TestInitContainers(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			for _, name := range []string{"one", "two"} {
				p.Spec.InitContainers = append(p.Spec.InitContainers, corev1.Container{Name: name, Image: "busybox", Command: []string{"sleep", "5"}})
			}
		}))
		p := r.pod("web")
		if w := r.main("web").State.Waiting; w == nil || w.Reason != "PodInitializing" {
			t.Errorf("main waits for %+v", w)
		}
		if p.Status.InitContainerStatuses[0].State.Running == nil || p.Status.InitContainerStatuses[1].State.Waiting == nil {
			t.Errorf("init containers %+v", p.Status.InitContainerStatuses)
		}
		if c := condition(p, corev1.PodInitialized); c.Reason != "ContainersNotInitialized" || c.Message != "containers with incomplete status: [one two]" {
			t.Errorf("initialized %+v", c)
		}
		r.after(6 * time.Second)
		if c := condition(r.pod("web"), corev1.PodInitialized); c.Message != "containers with incomplete status: [two]" {
			t.Errorf("initialized %+v", c)
		}
		r.after(5 * time.Second)
		if p := r.pod("web"); p.Status.Phase != corev1.PodRunning || p.Status.InitContainerStatuses[1].State.Terminated.Reason != "Completed" {
			t.Errorf("status %+v", p.Status)
		}
	})
}

// The other containers of the pod are never created.
func TestFailedInitContainer(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			p.Spec.RestartPolicy = corev1.RestartPolicyNever
			p.Spec.InitContainers = []corev1.Container{{Name: "one", Image: "busybox", Command: []string{"exit", "1"}}}
		}))
		r.after(2 * time.Second)
		p := r.pod("web")
		if w := r.main("web").State.Waiting; p.Status.Phase != corev1.PodFailed || w == nil || w.Reason != "PodInitializing" {
			t.Errorf("phase %s, main waits for %+v", p.Status.Phase, w)
		}
		c := condition(p, corev1.PodInitialized)
		if c.Status != corev1.ConditionFalse || c.Reason != "ContainersNotInitialized" || c.Message != "containers with incomplete status: [one]" {
			t.Errorf("initialized %+v", c)
		}
	})
}

func TestExecProbeDecidesReadiness(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := simple("asked", "serve")
		p.Spec.Containers[0].ReadinessProbe = &corev1.Probe{PeriodSeconds: 1, TimeoutSeconds: 1, FailureThreshold: 1, SuccessThreshold: 1,
			Exec: &corev1.ExecAction{Command: []string{"ready"}}}
		r.apply(p)
		for _, ready := range []bool{false, true, false} {
			r.runtime.SetReady(ready)
			r.after(3 * time.Second)
			if got := r.main("asked").Ready; got != ready {
				t.Errorf("ready is %v, want %v", got, ready)
			}
		}
		if r.cluster.countEvents("Unhealthy: Readiness probe failed: not ready") == 0 {
			t.Errorf("events %q", r.cluster.events)
		}
		p = simple("mistaken", "serve")
		p.Spec.Containers[0].ReadinessProbe = &corev1.Probe{PeriodSeconds: 1,
			Exec: &corev1.ExecAction{Command: []string{"nosuch"}}}
		r.apply(p)
		r.after(5 * time.Second)
		if r.main("mistaken").Ready || r.cluster.countEvents("Unhealthy: Readiness probe errored and resulted in unknown state: exec in container ") == 0 {
			t.Errorf("events %q", r.cluster.events)
		}
	})
}

// Every spelling that the runtime parses as user 0 is root.
func TestRunAsNonRootReadsUsersAsTheRuntimeDoes(t *testing.T) {
	for user, words := range map[string]string{
		"0": "will run as root", "00": "will run as root", "+0": "will run as root", "-0": "will run as root",
		"00:1000": "will run as root", ":1000": "will run as root", "web": "non-numeric user (web)", "0x0": "non-numeric user (0x0)",
		"1000": "", "01:0": "",
	} {
		t.Run(user, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.runtime.SetImageUser("busybox", user)
				r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
					p.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsNonRoot: new(true)}
				}))
				r.after(time.Second)
				state := r.main("web").State
				if words == "" {
					if state.Running == nil {
						t.Errorf("state %+v, want it to run", state)
					}
					return
				}
				if w := state.Waiting; w == nil || w.Reason != "CreateContainerConfigError" || !strings.Contains(w.Message, words) {
					t.Errorf("state %+v, want %q", state, words)
				}
			})
		})
	}
}

// Variables that refer to each other can exhaust memory, and many ConfigMaps can exceed Linux's limit.
func TestEnvironmentIsBounded(t *testing.T) {
	laughs := []corev1.EnvVar{{Name: "V0", Value: "ha"}}
	for i := range 12 {
		laughs = append(laughs, corev1.EnvVar{Name: fmt.Sprintf("V%d", i+1), Value: strings.Repeat(fmt.Sprintf("$(V%d)", i), 10)})
	}
	tests := map[string]struct {
		change func(c *corev1.Container)
		words  string
	}{
		"variables": {func(c *corev1.Container) { c.Env = laughs }, "the environment exceeds the Linux limit of 6 MiB"},
		"arguments": {func(c *corev1.Container) {
			c.Env, c.Args = laughs[:6], []string{strings.Repeat("$(V5)", 1000)}
		}, "the command and its arguments exceed the Linux limit of 6 MiB"},
		"config maps": {func(c *corev1.Container) {
			for i := range 10 {
				c.EnvFrom = append(c.EnvFrom, corev1.EnvFromSource{Prefix: fmt.Sprintf("P%d_", i),
					ConfigMapRef: &corev1.ConfigMapEnvSource{Name: "large"}})
			}
		}, "the environment exceeds the Linux limit of 6 MiB"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.cluster.maps["large"] = &corev1.ConfigMap{Data: map[string]string{"k": strings.Repeat("x", 1<<20)}}
				r.apply(with(simple("web", "serve"), func(p *corev1.Pod) { tc.change(&p.Spec.Containers[0]) }))
				r.after(time.Second)
				if w := r.main("web").State.Waiting; w == nil || w.Reason != "CreateContainerConfigError" || !strings.Contains(w.Message, tc.words) {
					t.Errorf("state %+v, want %q", r.main("web").State, tc.words)
				}
			})
		})
	}
}
