package pod_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/pod"
)

func TestPodAboveItsSizeLimitIsEvicted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		limit := resource.MustParse("5Ki")
		limited := func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{{Name: "data", EmptyDir: &corev1.EmptyDirVolumeSource{SizeLimit: &limit}}}
		}
		for _, p := range []*corev1.Pod{simple("small", "serve"), simple("big", "serve"), simple("critical", "serve")} {
			r.apply(with(p, limited))
		}
		r.apply(with(r.pod("critical"), func(p *corev1.Pod) { p.Spec.Priority = new(int32(2_000_001_000)) }))
		for _, name := range []string{"big", "critical"} {
			file := filepath.Join(r.dir, "pods/uid-"+name, "volumes/data/file")
			if err := os.WriteFile(file, make([]byte, 100<<10), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r.after(15 * time.Second)
		s := r.pod("big").Status
		words := `Usage of EmptyDir volume "data" exceeds the limit "5Ki". `
		if s.Phase != corev1.PodFailed || s.Reason != "Evicted" || s.Message != words || s.ContainerStatuses[0].State.Terminated == nil {
			t.Errorf("status %+v", s)
		}
		if n := r.cluster.countEvents("Evicted: " + words); n != 1 {
			t.Errorf("told %d times, want 1", n)
		}
		if _, err := os.Stat(filepath.Join(r.dir, "pods/uid-big/volumes")); !os.IsNotExist(err) {
			t.Errorf("its volumes still take room: %v", err)
		}
		for _, name := range []string{"small", "critical"} {
			if s := r.pod(name).Status; s.Phase != corev1.PodRunning {
				t.Errorf("%s: %+v", name, s)
			}
		}
	})
}

func TestPodAboveItsStorageLimitIsEvicted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for _, name := range []string{"within", "layer", "log"} {
			r.apply(with(simple(name, "serve"), func(p *corev1.Pod) {
				p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{corev1.ResourceEphemeralStorage: resource.MustParse("1Mi")}
			}))
			r.runtime.Write("uid-"+name, "main", 900<<10)
		}
		r.runtime.Write("uid-layer", "main", 2<<20)
		log := filepath.Join(r.dir, "var/log/pods/default_log_uid-log/main/0.log")
		if err := os.MkdirAll(filepath.Dir(log), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(log, make([]byte, 200<<10), 0o600); err != nil {
			t.Fatal(err)
		}
		r.after(15 * time.Second)
		for name, evicted := range map[string]bool{"within": false, "layer": true, "log": true} {
			s := r.pod(name).Status
			words := "Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. "
			if got := s.Phase == corev1.PodFailed && s.Reason == "Evicted" && s.Message == words; got != evicted {
				t.Errorf("%s: %+v", name, s)
			}
		}
	})
}

func TestRemovingDeadContainersKeepsTheirStatuses(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("over", "exit", "0"), func(p *corev1.Pod) { p.Spec.RestartPolicy = corev1.RestartPolicyNever }))
		r.apply(simple("again", "sleep", "50"))
		r.after(2 * time.Minute)
		before := map[string]corev1.PodStatus{"over": r.pod("over").Status, "again": r.pod("again").Status}
		r.manager.RemoveDeadContainers(t.Context())
		r.after(time.Second)
		for name, want := range map[string]int{"over": 0, "again": 1} {
			p, err := r.runtime.Pod(t.Context(), "uid-"+name)
			if err != nil || len(p.Containers) != want {
				t.Errorf("%s has %+v, %v; want %d containers", name, p.Containers, err, want)
			}
			was, now := before[name], r.pod(name).Status
			if now.Phase != was.Phase || now.ContainerStatuses[0].LastTerminationState.Terminated == nil != (name == "over") ||
				now.ContainerStatuses[0].State.Terminated == nil != (name == "again") {
				t.Errorf("%s is told to be %+v, and was %+v", name, now, was)
			}
		}
	})
}

func TestNodePressureEvictionFailsThePod(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "linger", "5"))
		r.cluster.panics = map[string]int{"Detach uid-web": 2} // It takes a while to tidy up.
		begin := time.Now()
		if err := r.manager.Evict(t.Context(), "uid-web", pod.Eviction{Message: "no room", Grace: 10 * time.Second, Disrupts: true}); err != nil {
			t.Fatal(err)
		}
		s := r.pod("web").Status
		target := condition(r.pod("web"), corev1.DisruptionTarget)
		if took := time.Since(begin); took < 5*time.Second || took > 10*time.Second || s.Phase != corev1.PodFailed || s.Message != "no room" ||
			target == nil || target.Status != corev1.ConditionTrue || target.Reason != "TerminationByKubelet" || target.Message != "no room" {
			t.Errorf("after %v: %+v", took, s)
		}
		if len(r.cluster.addresses) > 0 {
			t.Error("what the pod had is not given back yet")
		}
	})
}
