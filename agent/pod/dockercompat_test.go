package pod_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/imagevolume"
)

func withOptions(p *corev1.Pod, options string) *corev1.Pod {
	p.Annotations = map[string]string{dockercompat.ContainerOptions: `{"main":` + options + `}`}
	return p
}

func (r *rig) expectHealth(name, want string, ready bool) {
	r.t.Helper()
	got := "absent"
	if c := condition(r.pod(name), dockercompat.Healthy); c != nil {
		got = strings.TrimSpace(string(c.Status) + " " + c.Message)
	}
	if main := r.main(name); got != want || main.Ready != ready || main.State.Running == nil || main.RestartCount != 0 {
		r.t.Fatalf("the health is %q, want %q and ready %v: %+v", got, want, ready, main)
	}
}

func (r *rig) expectQuietRestart() {
	r.t.Helper()
	before := r.cluster.written()
	r.end()
	r.start()
	r.after(time.Minute)
	if got := r.cluster.written(); got != before {
		r.t.Fatalf("the new agent wrote %d statuses", got-before)
	}
}

func TestHealthcheckOfTheImage(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(withOptions(simple("unchecked"), `{"healthcheck":{}}`))
		r.expectHealth("unchecked", "absent", true)
		r.runtime.SetHealthcheck("busybox", runtime.Healthcheck{Command: []string{"ready"}, Interval: 5 * time.Second, Retries: 9})
		r.runtime.SetReady(false)
		r.apply(simple("ordinary"))
		r.expectHealth("ordinary", "absent", true)

		r.apply(withOptions(simple("a"), `{"healthcheck":{"retries":2}}`))
		r.after(9 * time.Second)
		r.expectHealth("a", "Unknown", false)
		r.after(2 * time.Second)
		r.expectHealth("a", "False container main: not ready", false)
		r.expectQuietRestart()
		r.runtime.SetReady(true)
		r.after(5 * time.Second)
		r.expectHealth("a", "True", true)
		r.expectQuietRestart()
	})
}

func TestHealthcheckExpandsSecretsAndDoesNotReportThem(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.secrets["env"] = &corev1.Secret{Data: map[string][]byte{"SECONDS": []byte("77")}}
		p := withOptions(simple("a"), `{"healthcheck":{"interval":"1s","timeout":"500ms","retries":1}}`)
		c := &p.Spec.Containers[0]
		c.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{Name: "env"}}}
		c.ReadinessProbe = &corev1.Probe{Exec: &corev1.ExecAction{Command: []string{"sleep", "$(SECONDS)"}}}
		r.apply(p)
		r.after(2 * time.Second)
		r.expectHealth("a", `False container main: command timed out: "sleep $(SECONDS)" timed out after 500ms`, false)
	})
}

func TestOptionsCannotContradictTheSecurityContext(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := withOptions(simple("a"), `{"user":"root"}`)
		p.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsUser: new(int64(1000))}
		r.apply(p)
		if w := r.main("a").State.Waiting; w == nil || !strings.Contains(w.Message, "conflicts with runAsUser") {
			t.Errorf("the container is %+v", r.main("a").State)
		}
	})
}

func TestVolumeIsFilledBeforeItsMountPointsExist(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.disks["disk"] = disk("disk", corev1.ReadWriteOnce)
		p := withOptions(claiming("a", "disk"), `{"fillVolumes":["/"]}`) // The fake's images have one file, in their root.
		p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/", ReadOnly: true}}
		r.apply(p)
		entries, err := os.ReadDir(filepath.Join(r.dir, "volumes", "disk"))
		files := 0
		for _, e := range entries {
			if !e.IsDir() {
				files++
			}
		}
		if !r.main("a").Ready || files != 1 || len(entries) < 2 {
			t.Errorf("the volume has %v, %v: %v", entries, err, r.cluster.events)
		}
		if _, err := os.Stat(filepath.Join(r.dir, "pods", "uid-a", "fill")); err == nil {
			t.Error("the image is still mounted")
		}
	})
}

func TestImageVolumeHasTheImagesFiles(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.Publish("app")
		r.runtime.SetVolumes("app", "/")
		r.apply(with(simple("a"), func(p *corev1.Pod) { p.Spec.Containers[0].Image = "app" }))
		if _, err := os.Stat(filepath.Join(r.runtime.Config("uid-a", "main").Mounts[0].Host, "id")); err != nil {
			t.Error(err)
		}
	})
}

func keepingCompleted(p *corev1.Pod) *corev1.Pod {
	p.Annotations = map[string]string{dockercompat.KeepCompleted: "true"}
	p.Spec.Containers[0].RestartPolicy = new(corev1.ContainerRestartPolicyOnFailure)
	return p
}

func TestOnlyAContainerThatExitsByItselfHasCompleted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(keepingCompleted(simple("seed", "exit", "0")))
		r.apply(keepingCompleted(simple("server", "linger", "1"))) // It exits with 0 on SIGTERM.
		r.after(time.Second)
		r.end()
		if err := pod.Halt(t.Context(), r.config(), r.cluster.all(), nil); err != nil {
			t.Fatal(err)
		}
		r.start() // The machine has not rebooted.
		r.after(time.Minute)
		if server := r.main("server"); server.State.Running == nil || server.LastTerminationState.Terminated.ExitCode != 143 {
			t.Errorf("the server is %+v", server)
		}
		if seed := r.pod("seed"); seed.Status.Phase != corev1.PodSucceeded || r.main("seed").RestartCount != 0 {
			t.Errorf("the seed is %+v", seed.Status)
		}
	})
}

func TestContainerThatFailsItsLivenessProbeNeverCompletes(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := keepingCompleted(simple("a", "linger", "1"))
		failing := corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{"exit", "1"}}}
		p.Spec.Containers[0].LivenessProbe = &corev1.Probe{ProbeHandler: failing, PeriodSeconds: 1, FailureThreshold: 1}
		r.apply(p)
		r.after(5 * time.Minute)
		if got := r.pod("a").Status; got.Phase != corev1.PodRunning || r.main("a").RestartCount < 4 {
			t.Errorf("the pod is %+v", got)
		}
		if markers, err := os.ReadDir(filepath.Join(r.dir, "pods", "uid-a", "interrupted")); len(markers) > 2 {
			t.Errorf("removed instances have left %v, %v", markers, err)
		}
	})
}

func TestContainerWaitsForAHostDevice(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		stick := filepath.Join(r.dir, "stick")
		r.apply(withOptions(simple("a"), `{"devices":[{"hostPath":"`+stick+`","path":"/dev/ttyUSB0","permissions":"r"}]}`))
		r.expectMain("Pending CreateContainerConfigError 0")
		found := slices.Concat(slices.Collect(maps.Values(r.cluster.findings))...)
		if got := finding.First(found); got.Code != finding.MissingDevice || got.Args.Key != stick {
			t.Errorf("the findings are %+v", r.cluster.findings)
		}
		if err := os.Symlink(os.DevNull, stick); err != nil {
			t.Fatal(err)
		}
		r.after(5 * time.Second)
		r.expectMain("Running running 0")
		want := []runtime.Device{{HostPath: stick, Path: "/dev/ttyUSB0", Permissions: "r"}}
		if got := r.runtime.Config("uid-a", "main"); got.Privileged || !slices.Equal(got.Devices, want) {
			t.Errorf("the configuration is %+v", got)
		}
	})
}

func TestInspectionReportsAMissingHostDevice(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		stick := filepath.Join(r.dir, "stick")
		r.apply(withOptions(simple("a", imagevolume.InspectCommand), `{"devices":[{"hostPath":"`+stick+`"}]}`))
		r.expectMain("Pending CreateContainerConfigError 0")
		if err := os.Symlink(os.DevNull, stick); err != nil {
			t.Fatal(err)
		}
		r.after(5 * time.Second)
		r.expectMain("Pending " + imagevolume.ReasonInspected + " 0")
	})
}

func TestOptionsApplyToOneContainer(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		api := &corev1.Service{Spec: corev1.ServiceSpec{ClusterIP: "10.96.0.1", Ports: []corev1.ServicePort{{Port: 443}}}}
		api.Namespace, api.Name = "default", "kubernetes"
		r.cluster.services = append(r.cluster.services, api)
		r.apply(withNeighbour(withOptions(simple("a"), `{"noServiceVariables":true,"privateIPC":true,"privatePID":true}`)))
		for name, shares := range map[string]bool{"main": false, "neighbour": true} {
			cfg := r.runtime.Config("uid-a", name)
			variables := strings.Contains(strings.Join(cfg.Env, " "), "KUBERNETES_")
			memory := slices.ContainsFunc(cfg.Mounts, func(m runtime.Mount) bool { return m.Container == "/dev/shm" })
			if variables != shares || memory != shares || cfg.PrivateIPC == shares || cfg.PrivatePID == shares {
				t.Errorf("the configuration is %+v", cfg)
			}
		}
	})
}
