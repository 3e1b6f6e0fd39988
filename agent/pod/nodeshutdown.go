package pod

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/podspec"
)

// ShutdownPeriod is the grace period that pods of at least Priority get during a graceful node shutdown.
type ShutdownPeriod struct {
	Priority int32
	Grace    time.Duration
}

// DefaultShutdownPeriods gives regular pods Kubernetes' default of 30 seconds, and then critical pods 10
// seconds.
func DefaultShutdownPeriods() []ShutdownPeriod {
	return []ShutdownPeriod{{0, corev1.DefaultTerminationGracePeriodSeconds * time.Second}, {podspec.SystemCritical, 10 * time.Second}}
}

// UnmountTimeout is how long a graceful node shutdown waits for CSI drivers to unmount the volumes of one
// priority.
const UnmountTimeout = 15 * time.Second

// Halt stops the pods for a graceful node shutdown. Call it after Run has returned. The lowest priority is
// stopped first, and each pod gets the shorter of its own grace period and its ShutdownPeriod. The pods of
// drivers are stopped in a second round. Exits are not recorded, so the pods restart after boot as they would
// after a power loss.
func Halt(ctx context.Context, cfg Config, pods []*corev1.Pod, periods []ShutdownPeriod) error {
	cfg.Runtime = halting{cfg.Runtime}
	m := New(cfg)
	var users, drivers []*corev1.Pod
	for _, p := range pods {
		if isDriver(p) {
			drivers = append(drivers, p)
		} else {
			users = append(users, p)
		}
	}
	return errors.Join(m.halt(ctx, users, periods), m.halt(ctx, drivers, periods))
}

// isDriver reports whether a pod can register a CSI or DRA driver, or mount volumes for other pods. Many drivers
// set no priority.
func isDriver(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.HostPath != nil && filepath.Base(v.HostPath.Path) == "plugins_registry"
	}) || slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
			return ptr.Deref(m.MountPropagation, "") == corev1.MountPropagationBidirectional
		})
	})
}

// halt stops pods by priority. As in kubelet, their volumes are unmounted before the next priority is stopped,
// which may include the storage servers and the network.
func (m *Manager) halt(ctx context.Context, pods []*corev1.Pod, periods []ShutdownPeriod) (err error) {
	for _, stage := range groupByPriority(pods, periods) {
		errs := make([]error, len(stage.pods))
		var wg sync.WaitGroup
		for i, p := range stage.pods {
			w := newWorker(m, string(p.UID), p.Namespace+"/"+p.Name)
			wg.Go(func() { errs[i] = w.halt(ctx, p, min(stage.Grace, podspec.GracePeriod(p))) })
		}
		wg.Wait()
		var stopped []string
		for i, p := range stage.pods {
			if errs[i] == nil {
				stopped = append(stopped, string(p.UID))
			}
		}
		unmountCtx, cancel := context.WithTimeout(ctx, UnmountTimeout)
		m.cfg.Volumes.Halt(unmountCtx, stopped)
		cancel()
		err = errors.Join(append(errs, err)...)
	}
	return err
}

func (w *worker) halt(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	if err := w.state.Refresh(ctx); err != nil {
		return err
	}
	if ip, err := netip.ParseAddr(pod.Status.PodIP); err == nil { // for hooks
		w.state.PodIPs = []netip.Addr{ip}
	}
	return w.stopAll(ctx, pod, grace)
}

// halting stops containers without recording their exits.
type halting struct{ Runtime }

// Stop implements runtime.Containers.
func (h halting) Stop(ctx context.Context, podUID, containerID string, grace time.Duration) error {
	return h.Halt(ctx, podUID, containerID, grace)
}

type shutdownGroup struct {
	ShutdownPeriod
	pods []*corev1.Pod
}

// groupByPriority assigns each pod to the period with the highest priority that the pod reaches, or to the
// first period if it reaches none.
func groupByPriority(pods []*corev1.Pod, periods []ShutdownPeriod) []shutdownGroup {
	if len(periods) == 0 {
		periods = DefaultShutdownPeriods()
	}
	var out []shutdownGroup
	for _, t := range slices.SortedFunc(slices.Values(periods), func(a, b ShutdownPeriod) int { return cmp.Compare(a.Priority, b.Priority) }) {
		out = append(out, shutdownGroup{ShutdownPeriod: t})
	}
	for _, p := range pods {
		at := 0
		for i := range out {
			if ptr.Deref(p.Spec.Priority, 0) >= out[i].Priority {
				at = i
			}
		}
		out[at].pods = append(out[at].pods, p)
	}
	return out
}
