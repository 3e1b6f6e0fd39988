package pod_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// projecting has a ConfigMap in a volume and in its environment.
func projecting(p *corev1.Pod) {
	ref := corev1.LocalObjectReference{Name: "settings"}
	p.Spec.Volumes = []corev1.Volume{
		{Name: "settings", ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: ref}},
		{Name: "other", ConfigMap: &corev1.ConfigMapVolumeSource{Name: "other"}},
	}
	p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "settings", MountPath: "/settings"}, {Name: "other", MountPath: "/other"}}
}

func (r *rig) file(name string) string {
	r.t.Helper()
	b, err := os.ReadFile(filepath.Join(r.dir, name))
	if err != nil {
		r.t.Error(err)
	}
	return string(b)
}

func TestContainerRestartsWithoutItsConfigMap(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.maps["settings"] = &corev1.ConfigMap{Data: map[string]string{"colour": "red"}}
		r.cluster.maps["other"] = &corev1.ConfigMap{Data: map[string]string{"size": "1"}}
		r.apply(with(simple("web", "serve"), projecting))
		r.cluster.mu.Lock()
		delete(r.cluster.maps, "settings")
		r.cluster.maps["other"] = &corev1.ConfigMap{Data: map[string]string{"size": "2"}}
		r.cluster.mu.Unlock()
		r.runtime.Kill("uid-web", "main", 1)
		r.after(time.Second)
		if c := r.main("web"); c.State.Running == nil || c.RestartCount != 1 {
			t.Errorf("container %+v, want it to run again", c)
		}
		r.end() // A new agent finds the files of the one before.
		r.start()
		r.runtime.Kill("uid-web", "main", 1)
		r.after(15 * time.Second)
		if c := r.main("web"); c.State.Running == nil || c.RestartCount != 2 {
			t.Errorf("container %+v, want it to run again after the agent's restart", c)
		}
		if got := r.file("pods/uid-web/volumes/settings/colour"); got != "red" {
			t.Errorf("the volume holds %q", got)
		}
		if got := r.file("pods/uid-web/volumes/other/size"); got != "2" {
			t.Errorf("the volume whose ConfigMap changed holds %q", got)
		}
		if r.cluster.countEvents(`FailedMount: MountVolume.SetUp failed for volume "settings"`) == 0 {
			t.Errorf("events %q", r.cluster.events)
		}
	})
}

// While the API does not respond, each call lasts until its timeout.
func TestContainerRestartsWithoutTheAPI(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.SetReady(true)
		r.cluster.maps["settings"] = &corev1.ConfigMap{Data: map[string]string{"colour": "red"}}
		r.cluster.maps["other"] = &corev1.ConfigMap{Data: map[string]string{"size": "1"}}
		r.apply(with(simple("web", "serve"), func(p *corev1.Pod) {
			projecting(p)
			c := &p.Spec.Containers[0]
			c.EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{Name: "settings"}}}
			c.LivenessProbe = &corev1.Probe{PeriodSeconds: 1, FailureThreshold: 1,
				Exec: &corev1.ExecAction{Command: []string{"ready"}}}
		}))
		r.after(2 * time.Minute)
		r.cluster.setDown(true)
		r.after(2 * time.Minute) // The volumes are due meanwhile.
		before := r.containers("web")
		r.runtime.Kill("uid-web", "main", 1)
		r.after(15 * time.Second)
		if n := r.containers("web"); n != before+1 {
			t.Errorf("%d containers after a crash, %d before", n, before)
		}
		r.runtime.SetReady(false)
		r.after(5 * time.Second)
		r.runtime.SetReady(true)
		r.after(15 * time.Second)
		r.cluster.setDown(false)
		r.after(time.Minute)
		if c := r.main("web"); c.State.Running == nil || c.RestartCount != 3 {
			t.Errorf("container %+v, want the one after a crash and two failed probes", c)
		}
	})
}
