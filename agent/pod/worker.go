package pod

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/apicache"
	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/pod/etcfiles"
	"github.com/musterhq/muster/agent/pod/lifecycle"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/pod/volumes"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/panics"
)

// worker manages one pod on this node, from the first Set until cleanup is complete.
type worker struct {
	m   *Manager
	cfg *Config
	runstate.Scope
	// since is when the node first saw the pod.
	since time.Time

	wake chan struct{}
	// finished is true once a terminated pod has released everything except its containers.
	finished atomic.Bool

	mu          sync.Mutex // guards what follows
	spec        *corev1.Pod
	gone        bool
	interrupt   context.CancelFunc // cancels the current sync; nil between syncs
	eviction    *Eviction          // nil when the pod is not to be evicted
	cleanupDone chan struct{}      // closed when dead containers are removed; nil unless requested
	holds       holds

	// What follows belongs to run.
	base        context.Context // run's
	probes      probes
	status      *statusWriter
	state       *runstate.Tracker
	attached    string // network namespace the addresses were attached to
	waits       map[string]waiting
	lastEvent   map[string]string // the last back-off event of each container
	initialized bool
	stopped     bool
	failure     *failure // why the node failed the pod
	volumes     *volumes.Set
	configs     *containerconfig.Builder
	lifecycle   *lifecycle.Runner
	objects     *apicache.Cache
	resizing    resizing
	sleep       sleepState
	failures    int
	created     bool // whether a sync has succeeded
}

// newWorker takes the pod's name, NAMESPACE/NAME, for the log.
func newWorker(m *Manager, uid, name string) *worker {
	scope := runstate.Scope{UID: uid, Dir: filepath.Join(m.cfg.Dir, uid), Log: m.cfg.Logger.With("pod", name, "uid", uid)}
	scope.Event = func(pod *corev1.Pod, eventType, reason, format string, args ...any) {
		if pod != nil {
			m.cfg.Events.Event(pod, eventType, reason, format, args...)
		}
	}
	w := &worker{
		state: &runstate.Tracker{Scope: scope, Runtime: m.cfg.Runtime, State: runstate.State{NodeIPs: m.cfg.NodeIPs}},
		m:     m, cfg: &m.cfg, Scope: scope, since: time.Now(),
		wake: make(chan struct{}, 1), waits: map[string]waiting{}, lastEvent: map[string]string{},
		probes:  probes{running: map[string]*runningProbe{}},
		objects: apicache.New(scope, m.cfg.API, &m.signer),
	}
	w.status = newStatusWriter(w.cfg.API, w.Log)
	cfg, state := w.cfg, &w.state.State
	downward := env.Downward{State: state, Allocatable: cfg.Allocatable}
	w.volumes = &volumes.Set{
		Scope: scope, Mounter: cfg.Volumes, KubeletPods: cfg.KubeletPods, Cache: w.objects, Downward: downward, Pull: w.pull, Synced: m.synced,
	}
	w.configs = &containerconfig.Builder{
		Scope: scope, State: state, Volumes: cfg.Volumes, Devices: cfg.Devices,
		Env:      env.Sources{Scope: scope, Downward: downward, Objects: w.objects, Services: cfg.Services, VolumePath: w.volumes.Path},
		Node:     etcfiles.Node{Name: cfg.NodeName, ClusterDomain: cfg.ClusterDomain, ClusterDNS: cfg.ClusterDNS},
		Capacity: cfg.Capacity, CgroupParent: cfg.CgroupParent, BindDir: cfg.BindDir, SeccompDir: cfg.SeccompDir, SELinux: cfg.SELinux,
	}
	w.lifecycle = &lifecycle.Runner{Scope: scope, State: state, Runtime: cfg.Runtime, MaySleep: w.maySleep}
	return w
}

func (w *worker) poke() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// set stores the latest version of the pod. A deletion or a changed grace period interrupts the current sync.
func (w *worker) set(pod *corev1.Pod) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old := w.spec
	w.spec = pod
	if old == nil && podsleep.Sleeping(pod) { // Holds wait until the first sync has read the record.
		w.holds.dormant = make(chan struct{})
	}
	if old != nil && !needsSync(old, pod) && !(podstate.MarkedLost(pod) && !podstate.MarkedLost(old)) {
		return
	}
	if old != nil && shortensTermination(old, pod) && w.interrupt != nil {
		w.interrupt()
	}
	w.poke()
}

// needsSync reports whether the new version has changes other than the status that this agent wrote.
func needsSync(old, new *corev1.Pod) bool {
	return old.Generation != new.Generation || shortensTermination(old, new) ||
		(old.Generation == 0 && !sameSpec(old, new)) || !sameGates(old, new) || !sameClaims(old, new) ||
		!maps.Equal(old.Labels, new.Labels) || !maps.Equal(old.Annotations, new.Annotations)
}

func shortensTermination(old, new *corev1.Pod) bool {
	if new.DeletionTimestamp == nil {
		return false
	}
	return old.DeletionTimestamp == nil || podspec.GracePeriod(old) != podspec.GracePeriod(new)
}

// markGone records that the pod was deleted from the API, so that it is removed immediately.
func (w *worker) markGone() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gone = true
	if w.interrupt != nil {
		w.interrupt()
	}
	w.poke()
}

func (w *worker) run(ctx context.Context) {
	writerCtx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { w.status.run(writerCtx) })
	defer wg.Wait()
	defer stop()
	w.base = writerCtx
	defer w.endProbes()
	defer w.markAwake()
	defer w.closeTrap()
	var timer <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		case <-timer:
		}
		again, done := w.sync(ctx)
		if done {
			return
		}
		timer = nil
		if again > 0 {
			timer = time.After(again)
		}
	}
}

// sync moves the pod towards its desired state. again is the delay before the next sync, or 0 for none. done
// is true once the pod is fully removed.
func (w *worker) sync(ctx context.Context) (again time.Duration, done bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w.mu.Lock()
	spec, gone := w.spec, w.gone
	w.interrupt = cancel
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		w.interrupt = nil
		w.mu.Unlock()
	}()
	if spec == nil && !gone {
		return 0, false
	}
	again, done, err := w.pass(ctx, spec, gone)
	if err == nil || ctx.Err() != nil {
		w.failures = 0
		return again, done
	}
	w.failures++
	w.Log.Warn("pod sync failed", "error", err, "failures", w.failures)
	retry := min(time.Duration(1<<min(w.failures-1, 5))*500*time.Millisecond, 10*time.Second)
	if again == 0 || retry < again {
		again = retry
	}
	return again, false
}

// pass does the work of sync. A panic is an error of this pod only, and is retried.
func (w *worker) pass(ctx context.Context, spec *corev1.Pod, gone bool) (again time.Duration, done bool, err error) {
	defer panics.Recover(w.Log, "running a pod", &err)
	if err := w.state.Refresh(ctx); err != nil {
		return 0, false, err
	}
	if err := w.recallSleep(); err != nil {
		return 0, false, err
	}
	if !gone && !podstate.Terminal(spec) {
		reported, ok := w.status.last()
		if !ok {
			reported = spec.Status
		}
		w.state.FindMissing(&spec.Spec, &reported)
	}
	switch {
	case !gone && spec.DeletionTimestamp == nil:
		again, err = w.keepRunning(ctx, spec)
	case !gone && w.owesClients(spec):
		again, err = w.serveClients(ctx, spec)
	default:
		done, err = w.terminate(ctx, spec, gone)
	}
	return again, done, err
}

// keepRunning syncs the pod's containers, and then its sleep.
func (w *worker) keepRunning(ctx context.Context, spec *corev1.Pod) (again time.Duration, err error) {
	begin, operation := time.Now(), operationSync
	if !w.created {
		operation = operationCreate
	}
	again, err = w.syncPod(ctx, spec)
	w.created = w.created || err == nil
	w.cfg.Metrics.sync(operation, time.Since(begin))
	next, sleepErr := w.syncSleep(ctx, spec)
	return soonest(again, next), errors.Join(err, sleepErr)
}
