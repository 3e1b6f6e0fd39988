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
	"github.com/musterhq/muster/internal/model/podsleep"
)

func probedSleeper() *corev1.Pod {
	return with(sleepy("serve"), func(p *corev1.Pod) { p.Spec.Containers[0].ReadinessProbe = readyProbe() })
}

func TestWakeKeepsFilesAndEnvironment(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.Publish("app")
		r.runtime.SetVolumes("app", "/data")
		r.cluster.maps["settings"] = &corev1.ConfigMap{Data: map[string]string{"A": "b"}}
		r.apply(with(sleepy("serve"), func(p *corev1.Pod) {
			source := &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: "settings"}}
			p.Spec.Containers[0].Image, p.Spec.Containers[0].EnvFrom = "app", []corev1.EnvFromSource{{ConfigMapRef: source}}
		}))
		mounts := r.runtime.Config("uid-web", "main").Mounts
		file := filepath.Join(mounts[slices.IndexFunc(mounts, func(m runtime.Mount) bool { return m.FromImage })].Host, "table")
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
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

func TestConnectionsAreHeldDuringOneRestart(t *testing.T) {
	whileAsleep(t, probedSleeper(), func(t *testing.T, r *rig) {
		for wake := range int32(2) {
			r.runtime.SetReady(false)
			r.connect()
			r.runtime.Kill("uid-web", "main", 1)
			r.after(time.Second)
			if !r.traps.state().armed || !podsleep.Sleeping(r.pod("web")) {
				t.Fatalf("wake %d has failed: %+v", wake, r.pod("web").Status)
			}
			r.runtime.SetReady(true)
			r.after(time.Second)
			if c := r.main("web"); !c.Ready || c.RestartCount != wake+1 || r.traps.state().armed {
				t.Errorf("container %+v, trap %+v", c, r.traps.state())
			}
			r.after(80 * time.Second)
		}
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
