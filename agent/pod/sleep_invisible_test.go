package pod_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podsleep"
)

func probedSleeper() *corev1.Pod {
	return with(sleepy("serve"), func(p *corev1.Pod) { p.Spec.Containers[0].ReadinessProbe = readyProbe() })
}

func (r *rig) writeToImageVolume() (file string) {
	mounts := r.runtime.Config("uid-web", "main").Mounts
	file = filepath.Join(mounts[slices.IndexFunc(mounts, func(m runtime.Mount) bool { return m.Container == "/data" })].Host, "table")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		r.t.Fatal(err)
	}
	return file
}

func TestWakeKeepsFilesAndEnvironment(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.Publish("app")
		r.runtime.SetVolumes("app", "/data")
		r.cluster.maps["settings"] = &corev1.ConfigMap{Data: map[string]string{"A": "b"}}
		r.apply(with(sleepy("serve"), func(p *corev1.Pod) {
			source := &corev1.ConfigMapEnvSource{Name: "settings"}
			p.Spec.Containers[0].Image, p.Spec.Containers[0].EnvFrom = "app", []corev1.EnvFromSource{{ConfigMapRef: source}}
		}))
		file := r.writeToImageVolume()
		r.after(2 * time.Minute)
		r.end()
		delete(r.cluster.maps, "settings")
		r.start()
		r.after(time.Second)
		r.connect()
		r.expectSleep(podsleep.ReasonAwake, "main")
		cfg := r.runtime.Config("uid-web", "main")
		if _, err := os.Stat(file); err != nil || !cfg.Resume || !slices.Contains(cfg.Env, "A=b") {
			t.Errorf("the file in the VOLUME: %v; resumed %t with %v", err, cfg.Resume, cfg.Env)
		}
	})
}

func TestWakeDoesNotMapTheOwnersOfAnOlderAgentAgain(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("changing a directory's owner needs root")
	}
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.Publish("app")
		r.runtime.SetVolumes("app", "/data")
		r.apply(with(sleepy("serve"), func(p *corev1.Pod) { p.Spec.Containers[0].Image = "app" }))
		for _, uid := range []int{65535, 65536} {
			if err := os.Chown(filepath.Dir(r.writeToImageVolume()), uid, uid); err != nil {
				t.Fatal(err)
			}
			r.after(10 * time.Minute)
			r.connect()
			mounts := r.runtime.Config("uid-web", "main").Mounts
			if slices.ContainsFunc(mounts, func(m runtime.Mount) bool { return m.Shifted }) != (uid == 65536) {
				t.Errorf("owner %d: the mounts are %+v", uid, mounts)
			}
		}
	})
}

func TestFailedResumeIsNoRestartAndKeepsImageVolumes(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.Publish("app")
		r.runtime.SetVolumes("app", "/data")
		r.runtime.SetReady(true)
		r.apply(with(probedSleeper(), func(p *corev1.Pod) { p.Spec.Containers[0].Image = "app" }))
		file := r.writeToImageVolume()
		for range 3 {
			r.after(80 * time.Second)
			r.runtime.SetReady(false)
			r.connect()
			resumed := r.runtime.Config("uid-web", "main").Resume
			r.runtime.Kill("uid-web", "main", 1)
			r.after(time.Second)
			r.expectSleep(podsleep.ReasonWaking, "main")
			r.runtime.SetReady(true)
			r.after(time.Second)
			r.expectSleep(podsleep.ReasonAwake, "main")
			if _, err := os.Stat(file); err != nil || !resumed || r.runtime.Config("uid-web", "main").Resume {
				t.Errorf("the file in the VOLUME: %v; the first start resumed: %t", err, resumed)
			}
		}
	})
}

func TestOutdatedPodStaysAwakeIfItMountsConfiguration(t *testing.T) {
	for _, mounts := range []bool{true, false} {
		inBubble(t, busybox, func(t *testing.T, r *rig) {
			r.cluster.maps["settings"] = &corev1.ConfigMap{}
			p := sleepy("serve")
			if mounts {
				source := &corev1.ConfigMapVolumeSource{Name: "settings"}
				p.Spec.Volumes = []corev1.Volume{{Name: "settings", ConfigMap: source}}
			}
			r.apply(p)
			r.after(80 * time.Second)
			r.expectSleep(podsleep.ReasonIdle)
			r.change(func(p *corev1.Pod) { p.Annotations[configrestart.StateAnnotation] = "outdated uid-web" })
			for _, wait := range []time.Duration{time.Second, time.Hour} {
				r.after(wait)
				if podsleep.Sleeping(r.pod("web")) == mounts {
					t.Errorf("mounts %t, after %s: %+v", mounts, wait, r.pod("web").Status)
				}
			}
		})
	}
}

func TestDeletedPodWakesDuringItsPreStopSleep(t *testing.T) {
	p := sleepy("serve")
	p.Spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 10}}}
	whileAsleep(t, p, func(_ *testing.T, r *rig) {
		r.cluster.remove("web", 30)
		r.after(9 * time.Second)
		r.connect()
		r.expectSleep(podsleep.ReasonAwake, "main")
		r.after(20 * time.Second)
		r.empty()
	})
}

func TestDeletedPodServesItsHeldConnections(t *testing.T) {
	remove := func(r *rig) { r.cluster.remove("web", 2); r.after(500 * time.Millisecond) }
	for name, steps := range map[string][]func(*rig){
		"deleted while waking":        {(*rig).connect, remove},
		"connection after a deletion": {remove, (*rig).connect},
		"agent restart":               {(*rig).connect, remove, (*rig).end, (*rig).start},
	} {
		t.Run(name, func(t *testing.T) {
			p := with(probedSleeper(), func(p *corev1.Pod) { p.Spec.TerminationGracePeriodSeconds = ptr.To[int64](2) })
			whileAsleep(t, p, func(t *testing.T, r *rig) {
				r.runtime.SetReady(false)
				for _, step := range steps {
					step(r)
				}
				r.after(10 * time.Second) // The wake takes longer than the grace period.
				r.expectSleep(podsleep.ReasonWaking, "main")
				r.runtime.SetReady(true)
				for range 40 {
					r.connect()
				}
				r.expectSleep(podsleep.ReasonAwake, "main")
				r.after(time.Second)
				r.empty()
			})
		})
	}
}

func TestClientsDelayADeletionOnlyForALimitedTime(t *testing.T) {
	for name, tt := range map[string]struct {
		grace int64
		ready bool
		limit time.Duration
	}{
		"the wake fails":         {30, false, podsleep.WakeTimeout},
		"shortened grace period": {3, false, 3 * time.Second},
		"the clients stay":       {30, true, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			whileAsleep(t, probedSleeper(), func(_ *testing.T, r *rig) {
				r.runtime.SetReady(tt.ready)
				r.connect()
				r.cluster.remove("web", tt.grace)
				for end := time.Now().Add(tt.limit + time.Second); time.Now().Before(end); {
					r.connect()
				}
				r.empty()
			})
		})
	}
}
