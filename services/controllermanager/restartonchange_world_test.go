package controllermanager_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// readSettings plays a container that reads the key "mode" of the ConfigMap "settings" once, and shows it in the
// pod's status.message. With the value "broken", the container runs but never becomes ready.
func (w *world) readSettings(ctx context.Context, pod *corev1.Pod) (mode string, works bool) {
	if !slices.ContainsFunc(pod.Spec.Containers[0].Env, func(e corev1.EnvVar) bool { return e.Name == "MODE" }) {
		return "", true
	}
	if pod.Status.Message != "" {
		return pod.Status.Message, pod.Status.Message != "broken"
	}
	settings, err := sdk.Get[*corev1.ConfigMap](ctx, w.client, pod.Namespace, "settings")
	if err != nil {
		return "", false
	}
	mode = settings.Data["mode"]
	if mode == "broken" {
		pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Message: mode}
		_, _ = sdk.UpdateStatus(ctx, w.client, pod)
	}
	return mode, mode != "" && mode != "broken"
}

// restarts annotates a workload, and makes its pods use the ConfigMap "settings" and the Secret "password".
func restarts(meta *metav1.ObjectMeta, template *corev1.PodTemplateSpec) {
	metav1.SetMetaDataAnnotation(meta, configrestart.Annotation, "true")
	c := &template.Spec.Containers[0]
	c.Env = []corev1.EnvVar{{Name: "MODE", ValueFrom: &corev1.EnvVarSource{
		ConfigMapKeyRef: &corev1.ConfigMapKeySelector{Name: "settings", Key: "mode"},
	}}}
	c.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{Name: "password"}}}
}

func appSettings(mode string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: "default", Name: "settings", Data: map[string]string{"mode": mode}}
}

// configured creates three nodes, the configuration and the workload, and waits for the pods.
func configured[T sdk.Object](w *world, workload T, pods int) {
	w.t.Helper()
	for n := range 3 {
		w.node(n + 1)
	}
	create(w, appSettings("one"))
	create(w, &corev1.Secret{Namespace: "default", Name: "password", Data: map[string][]byte{"p": []byte("1")}})
	create(w, workload)
	w.runs("one", pods)
	time.Sleep(11 * time.Second) // longer than any minReadySeconds
}

func (w *world) setMode(mode string) {
	change(w, "settings", func(cm *corev1.ConfigMap) { cm.Data["mode"] = mode })
}

// runs waits until there are exactly so many pods, all ready and with the mode.
func (w *world) runs(mode string, n int) {
	w.t.Helper()
	w.within(2*time.Minute, "all pods run with "+mode, func() bool {
		pods := list[*corev1.Pod](w)
		return len(pods) == n && !slices.ContainsFunc(pods, func(pod *corev1.Pod) bool {
			return pod.Status.Message != mode || !podstate.Ready(pod) || !podstate.Active(pod) || configrestart.StateOf(pod) != configrestart.Current
		})
	})
}

func (w *world) awaitEvent(reason, text string) {
	w.t.Helper()
	w.within(3*time.Minute, "event "+reason+": "+text, func() bool {
		return slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool { return e.Reason == reason && strings.Contains(e.Message, text) })
	})
}

// podHistory summarizes every state that the pods go through.
type podHistory struct {
	created              []string
	leastAvailable, most int
	// mostLasting omits peaks of less than 100 ms. As in Kubernetes, a rollout applies maxSurge to the sizes of the
	// ReplicaSets, so the new set can create a pod just before the old set deletes one.
	mostLasting int
}

// followPods returns a function that gives the history since the call.
func (w *world) followPods(minReadySeconds int32) func() podHistory {
	var mu sync.Mutex
	h := podHistory{leastAvailable: 1 << 30}
	pods := informer.New[*corev1.Pod](w.client, informer.Options{})
	w.running.Go(func() { _ = pods.Run(w.ctx) })
	if err := pods.WaitSynced(w.ctx); err != nil {
		w.t.Fatal(err)
	}
	known := map[types.UID]bool{}
	for _, pod := range pods.List() {
		known[pod.UID] = true
	}
	active, since := 0, time.Now()
	pods.OnChange(func(_, pod *corev1.Pod) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(since) >= 100*time.Millisecond {
			h.mostLasting = max(h.mostLasting, active)
		}
		if pod != nil && !known[pod.UID] {
			known[pod.UID], h.created = true, append(h.created, pod.Name)
		}
		available := 0
		active, since = 0, time.Now()
		for _, pod := range pods.List() {
			if !podstate.Active(pod) {
				continue
			}
			active++
			if ok, _ := podstate.Available(pod, minReadySeconds, time.Now()); ok {
				available++
			}
		}
		h.leastAvailable, h.most = min(h.leastAvailable, available), max(h.most, active)
	})
	return func() podHistory {
		mu.Lock()
		defer mu.Unlock()
		return h
	}
}
