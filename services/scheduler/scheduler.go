// Package scheduler assigns pods to nodes. Several instances may run: all of them watch the cluster and
// explain placements, but only the holder of the Lease binds pods.
package scheduler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/batch"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/election"
	"github.com/musterhq/muster/sdk/events"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/queue"
)

// LeaseName is the Lease in kube-system that the leader holds.
const LeaseName = "kube-scheduler"

const (
	// name is the scheduler's name in spec.schedulerName and in events.
	name = "default-scheduler"
	// unfinished selects the pods that use, or will use, node resources.
	unfinished = "status.phase!=Succeeded,status.phase!=Failed"
)

// Config configures a Scheduler.
type Config struct {
	Client *sdk.Client
	// Identity identifies this instance in leader election.
	Identity string
	// Election adjusts the timing of the leader election; its other fields are
	// filled in.
	Election election.Config
	// Metrics registers the scheduler's metrics. It may be nil.
	Metrics prometheus.Registerer
	// Logger; nil discards.
	Logger *slog.Logger
}

// Scheduler places pods.
type Scheduler struct {
	schedulerv1.UnimplementedSchedulerServiceServer

	cfg      Config
	log      *slog.Logger
	client   *sdk.Client
	pods     *informer.Informer[*corev1.Pod]
	nodes    *informer.Informer[*corev1.Node]
	services *informer.Informer[*corev1.Service]
	budgets  *informer.Informer[*policyv1.PodDisruptionBudget]
	groups   *informer.Informer[*schedulingv1beta1.PodGroup]
	others   []cached // the informers that are only read through handlers
	synced   chan struct{}
	cache    *cache.Cache
	queue    *queue.Queue
	recorder *events.Recorder
	leading  atomic.Bool
	metrics  *metrics
}

// New creates a scheduler.
func New(cfg Config) (*Scheduler, error) {
	if cfg.Client == nil || cfg.Identity == "" {
		return nil, errors.New("scheduler: client and identity are required")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Scheduler{
		cfg: cfg, log: cfg.Logger.With("component", "scheduler"), client: cfg.Client,
		pods:     informer.New[*corev1.Pod](cfg.Client, informer.Options{FieldSelector: unfinished, Logger: cfg.Logger}),
		nodes:    informer.New[*corev1.Node](cfg.Client, informer.Options{Logger: cfg.Logger}),
		services: informer.New[*corev1.Service](cfg.Client, informer.Options{Logger: cfg.Logger}),
		budgets:  informer.New[*policyv1.PodDisruptionBudget](cfg.Client, informer.Options{Logger: cfg.Logger}),
		groups:   informer.New[*schedulingv1beta1.PodGroup](cfg.Client, informer.Options{Logger: cfg.Logger}),
		synced:   make(chan struct{}),
		cache:    cache.New(cfg.Logger),
		queue:    queue.New(),
		recorder: events.New(events.Config{Client: cfg.Client, Component: name, Logger: cfg.Logger}),
	}
	s.nodes.OnChange(s.nodeChanged)
	s.pods.OnChange(s.podChanged)
	s.services.OnChange(s.cache.SetService)
	s.budgets.OnChange(func(old, now *policyv1.PodDisruptionBudget) {
		if now == nil {
			s.cache.RemoveBudget(old.UID)
			return
		}
		s.cache.SetBudget(now)
	})
	s.groups.OnChange(s.groupChanged)
	s.watchStorage()
	s.others = append(s.others, watch(s, s.namespaceChanged))
	s.watchDevices()
	s.metrics = newMetrics(s, cfg.Metrics)
	return s, nil
}

// Register adds SchedulerService to a server.
func (s *Scheduler) Register(r grpc.ServiceRegistrar) {
	schedulerv1.RegisterSchedulerServiceServer(r, s)
}

// Leading reports whether this instance is the leader.
func (s *Scheduler) Leading() bool { return s.leading.Load() }

// Run schedules pods until ctx is canceled, and then returns nil.
func (s *Scheduler) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(batch.WithPool(ctx))
	g.Go(func() error { return s.nodes.Run(ctx) })
	g.Go(func() error { return s.pods.Run(ctx) })
	g.Go(func() error { return s.services.Run(ctx) })
	g.Go(func() error { return s.budgets.Run(ctx) })
	g.Go(func() error { return s.groups.Run(ctx) })
	for _, i := range s.others {
		g.Go(func() error { return i.Run(ctx) })
	}
	g.Go(func() error { s.sync(ctx); return nil })
	g.Go(func() error { return s.recorder.Run(ctx) })
	g.Go(func() error {
		cfg := s.cfg.Election
		cfg.Client, cfg.Name, cfg.Identity, cfg.Leading, cfg.Logger = s.client, LeaseName, s.cfg.Identity, &s.leading, s.cfg.Logger
		return election.Run(ctx, cfg, s.lead)
	})
	if err := g.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("scheduler: %w", err)
	}
	return nil
}

// needsScheduling reports whether a pod is ready to be scheduled by this scheduler.
func needsScheduling(pod *corev1.Pod) bool {
	return (pod.Spec.SchedulerName == "" || pod.Spec.SchedulerName == name) &&
		pod.Spec.NodeName == "" && pod.DeletionTimestamp == nil && len(pod.Spec.SchedulingGates) == 0
}

// podChanged updates the cache and then the queue, so that woken pods see the freed capacity.
func (s *Scheduler) podChanged(old, pod *corev1.Pod) {
	if pod == nil || podstate.Terminal(pod) {
		gone := cmp.Or(old, pod)
		s.queue.Delete(gone.UID)
		if node := s.cache.RemovePod(gone.UID); node != "" {
			s.wake(node)
			s.queue.WakeAffected(gone)
		}
		s.wakeClaimUsers(gone)
		if group := cache.GroupOf(gone); group != "" {
			s.wakeGroup(group)
		}
		return
	}
	s.wake(s.cache.SetPod(pod))
	switch {
	case pod.Spec.NodeName == "":
	case old == nil:
		s.queue.WakeAffected(pod)
	case !sameForAffinity(old, pod):
		s.queue.WakeAffected(old, pod)
	}
	if old == nil && len(pod.Spec.SchedulingGates) > 0 && s.Leading() {
		// kubectl describe shows events, but not the condition's reason.
		s.recorder.Event(pod, corev1.EventTypeNormal, corev1.PodReasonSchedulingGated, "%s", gates(pod))
	}
	switch {
	case !needsScheduling(pod):
		s.queue.Delete(pod.UID)
		if pod.Spec.NodeName == "" {
			s.wake(s.cache.StopWaiting(pod.UID))
		}
	case s.queue.Update(pod):
	case !s.cache.Assumed(pod.UID):
		// For an assumed pod, this event predates its binding.
		s.queue.Add(pod)
	}
}

// sameForAffinity reports whether a bound pod is unchanged as far as inter-pod affinity and topology spread
// are concerned. A terminating pod no longer counts for topology spread.
func sameForAffinity(a, b *corev1.Pod) bool {
	return a.Spec.NodeName == b.Spec.NodeName && maps.Equal(a.Labels, b.Labels) &&
		(a.DeletionTimestamp == nil) == (b.DeletionTimestamp == nil)
}

// namespaceChanged retries the pods that select namespaces by labels, and the pods that others may select so.
func (s *Scheduler) namespaceChanged(old, now *corev1.Namespace) {
	if s.cache.SetNamespace(old, now) {
		s.queue.Wake(func(p *core.Pod) bool { return p.SelectsNamespaces() || p.Object.Namespace == now.Name })
	}
}

func (s *Scheduler) nodeChanged(old, node *corev1.Node) {
	if node == nil {
		s.cache.RemoveNode(old.Name)
		s.wakeRelated(old.Name) // A topology domain may have disappeared.
		s.queue.Recheck()
		return
	}
	s.cache.SetNode(node)
	switch {
	case old == nil || !sameTopology(old, node):
		s.wakeRelated(node.Name)
	case !sameCapacity(old, node):
		s.wake(node.Name)
	default:
		return
	}
	s.queue.Recheck()
}

// wakeRelated is like wake, but also retries the pods that the node's change may let run on other nodes.
func (s *Scheduler) wakeRelated(node string) {
	s.queue.Wake(func(p *core.Pod) bool { return p.HasPodConstraints() || s.cache.Helps(p, node) })
}

// sameTopology reports whether a node's change is irrelevant to scheduling on other nodes.
func sameTopology(a, b *corev1.Node) bool {
	return maps.Equal(a.Labels, b.Labels) && equality.Semantic.DeepEqual(a.Spec.Taints, b.Spec.Taints)
}

// sameCapacity reports whether a node with unchanged topology accepts the same pods as before.
func sameCapacity(a, b *corev1.Node) bool {
	return equality.Semantic.DeepEqual(a.Spec, b.Spec) &&
		equality.Semantic.DeepEqual(a.Status.Allocatable, b.Status.Allocatable) &&
		equality.Semantic.DeepEqual(a.Status.Capacity, b.Status.Capacity) && nodestate.Ready(a) == nodestate.Ready(b) &&
		core.SameFeatures(a, b)
}
