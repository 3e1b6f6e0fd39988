package localvolume

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/model/level"
	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// levelPoll is how often the controller checks whether an upgrade has raised the feature level.
const levelPoll = time.Minute

// Config configures a Controller.
type Config struct {
	Client *sdk.Client
	Caches *controller.Caches
	Events podcontrol.Recorder
	Dial   Dial
	Logger *slog.Logger
}

// Controller runs the steps that Decide returns. A request names a namespace, because a group's volumes have
// their PVCs in one. Each step has a goroutine, so that a long transfer delays no failover.
type Controller struct {
	cfg   Config
	cache cache
	clock *retention.Clock
	wg    sync.WaitGroup
	// hasDefaults is true once the feature level allows optional standbys. An older leader would remove them.
	hasDefaults atomic.Bool

	mu sync.Mutex
	// started cancels the current steps, by namespace and key. A finished step stays until the caches show its effect.
	started map[string]map[string]context.CancelFunc
}

// New creates the controller. Call it before the caches run.
func New(cfg Config) *Controller {
	return &Controller{
		cfg:     cfg,
		cache:   newCache(cfg.Caches),
		clock:   retention.New(nil),
		started: map[string]map[string]context.CancelFunc{},
	}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "localvolume" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(func(pv *corev1.PersistentVolume) []controller.Request {
			if volumebinding.LocalHost(pv) == "" {
				return nil
			}
			return []controller.Request{{Name: namespaceOf(pv)}}
		}),
		// Each standby updates its PVC once per interval, which concerns no decision.
		controller.Reads[*corev1.PersistentVolumeClaim](),
		controller.News("added and deleted PVCs, and failed standbys", func(add func(controller.Request)) func() {
			return c.cache.Claims.OnChange(func(old, now *corev1.PersistentVolumeClaim) {
				if !affectsDecision(old, now) {
					return
				}
				for _, request := range c.ifManaged(cmp.Or(now, old).Namespace) {
					add(request)
				}
			})
		}),
		controller.For(func(pod *corev1.Pod) []controller.Request {
			if len(volumebinding.ClaimNames(pod)) == 0 {
				return nil
			}
			return c.ifManaged(pod.Namespace)
		}),
		// Most updates of a Node concern no decision either.
		controller.Reads[*corev1.Node](),
		controller.News("nodes that fail, return or change", func(add func(controller.Request)) func() {
			return controller.Cache[*corev1.Node](c.cfg.Caches).OnChange(func(old, now *corev1.Node) {
				if !affectsPlacement(old, now) {
					return
				}
				for _, request := range c.namespacesOf(allVolumes) {
					add(request)
				}
			})
		}),
		controller.For(func(*storagev1.CSIStorageCapacity) []controller.Request { return c.namespacesOf(unsettled) }),
		controller.Reads[*storagev1.StorageClass](),
	}
}

// affectsDecision reports whether Decide depends on a change of a PVC. Either version may be nil.
func affectsDecision(old, now *corev1.PersistentVolumeClaim) bool {
	if old == nil || now == nil || old.UID != now.UID {
		return true
	}
	return !old.DeletionTimestamp.Equal(now.DeletionTimestamp) || model.StandbyCondition(old).Reason != model.StandbyCondition(now).Reason
}

// affectsPlacement reports whether Decide depends on a change of a Node. Either version may be nil.
func affectsPlacement(old, now *corev1.Node) bool {
	if old == nil || now == nil || old.UID != now.UID {
		return true
	}
	same := maps.Equal(old.Labels, now.Labels) &&
		old.Annotations[model.AnnotationNoStandbys] == now.Annotations[model.AnnotationNoStandbys] &&
		equality.Semantic.DeepEqual(old.Spec, now.Spec) &&
		readiness(old).Status == readiness(now).Status &&
		nodefault.Of(old, nodefault.DiskFailed).Reason == nodefault.Of(now, nodefault.DiskFailed).Reason &&
		slices.Equal(old.Status.DeclaredFeatures, now.Status.DeclaredFeatures)
	return !same
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{
		controller.Shared("persistentvolumes"),
		controller.Shared("persistentvolumeclaims/status"),
		controller.Shared("pods"),
		controller.Shared("pods/status"),
	}
}

func (c *Controller) ifManaged(namespace string) []controller.Request {
	if !c.cache.manages(namespace) {
		return nil
	}
	return []controller.Request{{Name: namespace}}
}

// namespacesOf returns the requests for the volumes under a key of stateIndex.
func (c *Controller) namespacesOf(state string) (all []controller.Request) {
	for _, pv := range c.cache.Volumes.ByIndex(stateIndex, state) {
		all = append(all, controller.Request{Name: namespaceOf(pv)})
	}
	return all
}

// Reconcile implements controller.Controller. It starts the new steps and cancels the obsolete ones. The steps
// outlive the call, and end with the runner's context.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	var result controller.Result
	hasDefaults := c.allowsDefaults(ctx)
	if !hasDefaults && c.cache.manages(req.Name) {
		result.RequeueAfter = levelPoll
	}
	steps := map[string]Step{}
	cluster := planned{cache: c.cache, bytes: map[string]int64{}, lent: map[string]int64{}}
	for _, g := range c.cache.groups(req.Name, hasDefaults) {
		for _, s := range Decide(g, cluster, c.clock.Now(replaceAfter)) {
			steps[s.key()] = s
			cluster.add(s)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.started[req.Name]
	for key, cancel := range before {
		if _, wanted := steps[key]; !wanted {
			cancel()
		}
	}
	current := map[string]context.CancelFunc{}
	for key, s := range steps {
		if cancel := before[key]; cancel != nil {
			current[key] = cancel
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		current[key] = cancel
		c.wg.Go(func() { c.run(ctx, s) })
	}
	if len(current) == 0 {
		delete(c.started, req.Name)
	} else {
		c.started[req.Name] = current
	}
	return result, nil
}

// allowsDefaults reports whether the feature level is known to allow optional standbys. It must not delay a failover.
func (c *Controller) allowsDefaults(ctx context.Context) bool {
	if c.hasDefaults.Load() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	current, err := c.cfg.Client.FeatureLevel(ctx)
	if err != nil || current < level.DefaultProtection {
		return false
	}
	c.hasDefaults.Store(true)
	return true
}

// Wait waits for the canceled steps. Call it after the runner has stopped, and before it runs again.
func (c *Controller) Wait() {
	c.wg.Wait()
	clear(c.started)
}

// key identifies what a step does, and the versions on which it depends.
func (s Step) key() string {
	var b strings.Builder
	fmt.Fprint(&b, s.Calls, s.Event)
	for _, pv := range s.Volumes {
		fmt.Fprint(&b, " ", pv.UID, "@", pv.ResourceVersion)
	}
	for _, pv := range s.Write {
		fmt.Fprint(&b, " ", pv.Annotations[model.AnnotationPlacement])
	}
	for _, pods := range [][]*corev1.Pod{s.Evict, s.Stop, s.Delete} {
		for _, pod := range pods {
			fmt.Fprint(&b, " ", pod.UID)
		}
	}
	return b.String()
}
