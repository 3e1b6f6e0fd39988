package pod

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/apicache"
	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/pod/etcfiles"
	"github.com/musterhq/muster/agent/pod/lifecycle"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/resize"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/pod/secrets"
	"github.com/musterhq/muster/agent/pod/sleeper"
	"github.com/musterhq/muster/agent/pod/status"
	"github.com/musterhq/muster/agent/pod/volumes"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/quiet"
)

// worker manages one pod on this node, from the first Set until cleanup is complete.
type worker struct {
	runstate.Scope
	m   *Manager
	cfg *Config

	wake chan struct{}
	// finished is true once a terminated pod has released everything except its containers.
	finished atomic.Bool
	// stopped is true once no container of the pod runs or will start. queued is true while the pod waits for another
	// pod to stop.
	stopped, queued atomic.Bool

	mu          sync.Mutex // guards what follows
	spec        *corev1.Pod
	gone        bool
	orphan      types.NamespacedName // the name in the runtime, if the agent never had the spec
	interrupt   context.CancelFunc   // cancels the current sync; nil between syncs
	eviction    *Eviction            // nil when the pod is not to be evicted
	cleanupDone chan struct{}        // closed when dead containers are removed; nil unless requested

	// What follows belongs to run, except for the methods that say otherwise.
	state      *runstate.Tracker
	objects    *apicache.Cache
	volumes    *volumes.Set
	configs    *containerconfig.Builder
	containers *containers
	lifecycle  *lifecycle.Runner
	probes     *probes
	resizer    *resize.Resizer
	sleeper    *sleeper.Sleeper
	status     *status.Reporter

	failure  *plan.Failure // set only by decide
	attached string        // network namespace that the IPs were attached to
	failures int           // consecutive failed syncs
	created  bool          // whether a sync has succeeded
	recalled bool          // whether Secrets has the values of the containers that an earlier agent started
}

// newWorker takes the pod's name, NAMESPACE/NAME, for the log.
func newWorker(m *Manager, uid, name string) *worker {
	cfg, arrived := &m.cfg, time.Now()
	values := &secrets.Set{}
	scope := runstate.Scope{UID: uid, Dir: filepath.Join(cfg.Dir, uid), Log: values.Logger(cfg.Logger.With("pod", name, "uid", uid)), Secrets: values}
	scope.Event = func(pod *corev1.Pod, eventType, reason, format string, args ...any) {
		if pod != nil {
			cfg.Events.Event(pod, eventType, reason, format, values.RedactArguments(args)...)
		}
	}
	w := &worker{Scope: scope, m: m, cfg: cfg, wake: make(chan struct{}, 1)}
	w.state = &runstate.Tracker{Scope: scope, Runtime: cfg.Runtime, NodeIPs: cfg.NodeIPs}
	w.objects = apicache.New(scope, cfg.API, &m.signer)
	state := &w.state.State
	images := &images{Scope: scope, store: cfg.Images, objects: w.objects, lastEvent: map[string]string{}}
	downward := env.Downward{State: state, Allocatable: cfg.Allocatable}
	w.volumes = &volumes.Set{
		Scope: scope, Mounter: cfg.Volumes, KubeletPods: cfg.KubeletPods, Cache: w.objects, Downward: downward,
		Pull: images.pull, Synced: m.synced, BackedUp: cfg.BackedUp,
	}
	w.configs = &containerconfig.Builder{
		Scope: scope, State: state, Volumes: cfg.Volumes, Devices: cfg.Devices, Images: cfg.Runtime, Filler: m.filler,
		Env:      env.Sources{Scope: scope, Downward: downward, Objects: w.objects, Services: cfg.Services, VolumePath: w.volumes.Path},
		Node:     etcfiles.Node{Name: cfg.NodeName, ClusterDomain: cfg.ClusterDomain, ClusterDNS: cfg.ClusterDNS},
		Capacity: cfg.Capacity, CgroupParent: cfg.CgroupParent, BindDir: cfg.BindDir, SeccompDir: cfg.SeccompDir, SELinux: cfg.SELinux,
		NoSeccompDefault: cfg.NoSeccompDefault,
	}
	w.lifecycle = &lifecycle.Runner{Scope: scope, State: state, Runtime: cfg.Runtime, MaySleep: w.maySleep}
	w.containers = &containers{
		Scope: scope, cfg: cfg, state: state, crash: m.crash, images: images, configs: w.configs, lifecycle: w.lifecycle,
		waits: map[string]waiting{}, delays: map[string]time.Duration{}, resetLimit: w.state.ResetLimit,
		inspected: map[string]string{},
	}
	w.probes = &probes{Scope: scope, cfg: cfg, changed: w.poke, running: map[string]*runningProbe{}}
	w.resizer = &resize.Resizer{Scope: scope, Runtime: cfg.Runtime, Ledger: m.ledger}
	w.sleeper = &sleeper.Sleeper{Scope: scope, NewTrap: cfg.NewTrap, Poke: w.poke, PreferCache: w.objects.PreferCache}
	w.status = &status.Reporter{
		Scope: scope, Writer: status.NewWriter(cfg.API, scope.Log), Resizer: w.resizer, Ledger: m.ledger,
		Devices: cfg.Devices, RuntimeName: cfg.RuntimeName, NodeReady: cfg.NodeReady,
		ImageVolumes: w.configs.TemporaryVolumes,
		OnRunning:    func() { cfg.Metrics.start(time.Since(arrived)) },
	}
	return w
}

func (w *worker) poke() { wait.Notify(w.wake) }

// set stores the latest version of the pod. A deletion, a changed grace period or a request to kill interrupts the current sync.
func (w *worker) set(pod *corev1.Pod) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old := w.spec
	w.spec = pod
	if old == nil && podsleep.Sleeping(pod) {
		w.sleeper.Holds.AssumeAsleep()
	}
	if old != nil && !needsSync(old, pod) && !podstate.MarkedLost(pod) {
		return
	}
	if old != nil && (shortensTermination(old, pod) || requestsKill(old, pod)) && w.interrupt != nil {
		w.interrupt()
	}
	w.poke()
}

// needsSync reports whether the new version has changes other than the status that this agent wrote.
func needsSync(old, new *corev1.Pod) bool {
	return old.Generation != new.Generation || shortensTermination(old, new) ||
		(old.Generation == 0 && !equality.Semantic.DeepEqual(old.Spec, new.Spec)) || !status.SameGates(old, new) ||
		!sameClaims(old, new) || !maps.Equal(old.Labels, new.Labels) || !maps.Equal(old.Annotations, new.Annotations)
}

func shortensTermination(old, new *corev1.Pod) bool {
	if new.DeletionTimestamp == nil {
		return false
	}
	return old.DeletionTimestamp == nil || podspec.GracePeriod(old) != podspec.GracePeriod(new)
}

func (w *worker) latest() *corev1.Pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.spec
}

// sameClaims reports whether two versions of a pod have the same generated ResourceClaims.
func sameClaims(a, b *corev1.Pod) bool {
	return slices.EqualFunc(a.Status.ResourceClaimStatuses, b.Status.ResourceClaimStatuses, func(x, y corev1.PodResourceClaimStatus) bool {
		return x.Name == y.Name && ptr.Equal(x.ResourceClaimName, y.ResourceClaimName)
	})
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
	background, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { w.status.Run(background) })
	defer wg.Wait()
	defer stop()
	w.probes.base = quiet.When(background, w.maySleep)
	defer w.probes.close()
	defer w.sleeper.Close()
	for delay := wait.Forever; wait.For(ctx, w.wake, delay); {
		again, done := w.sync(ctx)
		if done {
			return
		}
		delay = soonest(again, wait.Forever)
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
	retry := wait.Exponential(500*time.Millisecond, 10*time.Second, w.failures-1)
	return soonest(again, retry), false
}
