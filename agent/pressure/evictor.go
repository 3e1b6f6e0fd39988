package pressure

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// interval is the monitoring period, as in Kubernetes.
	interval = 10 * time.Second
	// Near a hard memory threshold, the period shrinks to the time that memoryGrowth needs to reach it. Below the
	// threshold, a small machine soon drops the agent's own pages, and is then too slow to evict a pod.
	minInterval  = time.Second
	memoryGrowth = 32 << 20 // bytes per second
	// taintDelay gives the cluster time to taint the node before a pod is evicted. Otherwise the pod's
	// replacement would be scheduled here and rejected.
	taintDelay = 250 * time.Millisecond
	// immediateGrace is the grace period of hard evictions.
	immediateGrace = time.Second
)

// Pods is implemented by *pod.Manager.
type Pods interface {
	Evictable() []*corev1.Pod
	Measure(ctx context.Context, pod *corev1.Pod, disk bool) (pod.Used, error)
	Evict(ctx context.Context, uid string, e pod.Eviction) error
	RemoveDeadContainers(ctx context.Context)
}

// Images is implemented by *image.Collector.
type Images interface {
	RemoveUnused(ctx context.Context) error
}

// History is data in the node's data directory that is worth less than any pod: the log archive and the
// metrics history.
type History interface {
	// Release deletes the stored data. It is called every ten seconds for as long as the disk is short.
	Release() error
}

// Evictor evicts pods one at a time while the node is under pressure.
type Evictor struct {
	Monitor *Monitor
	Pods    Pods
	Images  Images
	// EmptyTrash, if set, deletes volumes from the trash while their disk is short. That comes before everything else.
	EmptyTrash func(context.Context)
	// Histories are released in this order, if removing dead containers and unused images was not enough.
	Histories []History
	// CheckWrites returns an error unless the cluster accepts a write from this node.
	CheckWrites func(context.Context) error
	// Notify records an event on the Node.
	Notify func(eventType, reason, message string)
	Logger *slog.Logger

	// period is the time until the next check.
	period time.Duration
	// reported is when the node last said why it evicts no pod.
	reported time.Time
}

// Run checks the thresholds until ctx ends: every ten seconds, and more often while memory is almost short.
func (e *Evictor) Run(ctx context.Context) error {
	e.period = interval
	tick := time.NewTicker(e.period)
	defer tick.Stop()
	for wait.For(ctx, tick.C, wait.Forever) {
		before := e.period
		if err := e.reclaim(ctx); err != nil && ctx.Err() == nil {
			e.Logger.Warn("reclaiming node resources failed", "error", err)
		}
		if e.period != before {
			tick.Reset(e.period)
		}
	}
	return ctx.Err()
}

// reclaim frees some of the resource that is most urgently short.
func (e *Evictor) reclaim(ctx context.Context) (err error) {
	defer panics.Recover(e.Logger, "reclaiming node resources", &err)
	_, due, observed, err := e.Monitor.sample(ctx)
	if len(due) > 0 && due[0].Signal.onDisk() && e.EmptyTrash != nil {
		e.EmptyTrash(ctx)
		_, due, observed, err = e.Monitor.sample(ctx)
	}
	if err != nil || len(due) == 0 {
		e.period = e.periodAfter(observed)
		return err
	}
	e.period = interval // The kernel needs time to free what an evicted pod used.
	signal := due[0].Signal
	e.Notify(corev1.EventTypeWarning, "EvictionThresholdMet", fmt.Sprintf("Attempting to reclaim %s", signal.Resource()))
	if signal.onDisk() {
		if err := e.reclaimDisk(ctx, due); err != nil { // Continue: pods may still have to be evicted.
			e.Logger.Warn("removing dead containers and unused images failed", "error", err)
		}
		e.releaseHistories(ctx)
	}
	if !wait.Sleep(ctx, taintDelay) {
		return ctx.Err()
	}
	_, due, observed, err = e.Monitor.sample(ctx)
	if err != nil || len(due) == 0 {
		return err
	}
	return e.evict(ctx, due, observed)
}

// periodAfter returns the monitoring period after a sample that requires no eviction.
func (e *Evictor) periodAfter(observed Observations) time.Duration {
	memory := observed.Signals[Memory]
	hard := e.Monitor.Thresholds(corev1.ResourceList{corev1.ResourceMemory: *resource.NewQuantity(memory.Capacity, resource.BinarySI)})
	if memory.Capacity == 0 || hard.Memory().IsZero() {
		return interval
	}
	left := time.Duration((memory.Available-hard.Memory().Value())/memoryGrowth) * time.Second
	return min(max(left, minInterval), interval)
}

// reclaimDisk removes dead containers, and unused images if they are on the affected filesystem.
func (e *Evictor) reclaimDisk(ctx context.Context, due []Threshold) error {
	e.Pods.RemoveDeadContainers(ctx)
	_, _, observed, err := e.Monitor.sample(ctx)
	ofImages := slices.ContainsFunc(due, func(t Threshold) bool { return t.Signal.ofImages() })
	if err != nil || (!ofImages && !observed.OneDisk) {
		return err
	}
	return e.Images.RemoveUnused(ctx)
}

// releaseHistories releases one history after another while the data directory's filesystem is short.
func (e *Evictor) releaseHistories(ctx context.Context) {
	for i, history := range e.Histories {
		_, due, observed, err := e.Monitor.sample(ctx)
		ofDataDir := func(t Threshold) bool { return t.Signal.onDisk() && (observed.OneDisk || !t.Signal.ofImages()) }
		if err != nil || !slices.ContainsFunc(due, ofDataDir) {
			return // The caller samples again, and reports the error.
		}
		if i == 0 {
			e.Notify(corev1.EventTypeWarning, "DeletingHistory", "Deleting archived logs, and the metrics history if necessary, to free disk space")
		}
		if err := history.Release(); err != nil {
			e.Logger.Warn("deleting archived logs or metrics to free disk space failed", "signal", due[0].Signal, "error", err)
		}
	}
}

func (e *Evictor) grace(t Threshold, p *corev1.Pod) time.Duration {
	own := time.Duration(ptr.Deref(p.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)) * time.Second
	maxGrace := e.Monitor.settings.MaxPodGracePeriod
	switch {
	case t.hard():
		return immediateGrace
	case maxGrace < 0:
		return own
	}
	return min(own, time.Duration(maxGrace)*time.Second)
}

// requested returns the pod's request for the signal's resource; 0 for inodes and PIDs.
func requested(p *corev1.Pod, s Signal) int64 {
	q := resourcehelper.PodRequests(p, resourcehelper.PodResourcesOptions{})[s.Resource()]
	return q.Value()
}

// share returns a pod's usage of the signal's resource, in total and by container name.
func share(used pod.Used, s Signal, oneDisk bool) (int64, map[string]int64) {
	each := map[string]int64{}
	switch s {
	case Memory:
		for name, c := range used.Containers {
			each[name] = c.WorkingSet
		}
		return used.WorkingSet, each
	case Processes:
		return used.Processes, nil
	}
	disk := used.Disk
	if !oneDisk && s.ofImages() {
		disk.Logs, disk.Volumes = nil, nil
	} else if !oneDisk {
		disk.Layers = nil
	}
	count := func(size safedir.Size) int64 {
		if s.inodes() {
			return size.Inodes
		}
		return size.Bytes
	}
	for _, part := range []map[string]safedir.Size{disk.Layers, disk.Logs} {
		for name, size := range part {
			each[name] += count(size)
		}
	}
	return count(pod.Sum(disk.Layers, disk.Logs, disk.Volumes)), each
}
