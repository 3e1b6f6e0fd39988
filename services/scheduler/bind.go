package scheduler

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/devices"
	"github.com/musterhq/muster/services/scheduler/queue"
)

const (
	// batchSize is how many pods are placed before their bindings are sent.
	batchSize = 256
	// inFlight limits the number of batches being bound concurrently.
	inFlight = 4
	// batchDelay is the longest that pods wait for earlier bindings, so that they can share a transaction
	// with pods that arrive meanwhile. A webhook can make a binding slow.
	batchDelay = 10 * time.Millisecond
	// maxConcurrency limits the concurrent transactions with claims or preemptions of one batch.
	maxConcurrency = 64
	// sendTimeout bounds the sending of one batch of bindings or of conditions.
	sendTimeout = 10 * time.Second
)

// wake retries the unschedulable pods that could now run on the node.
func (s *Scheduler) wake(node string) {
	if node != "" {
		s.queue.Wake(func(p *core.Pod) bool { return s.cache.Helps(p, node) })
	}
}

// lead schedules and binds pods while this instance is the leader.
func (s *Scheduler) lead(ctx context.Context) error {
	if s.waitSynced(ctx) != nil {
		return nil
	}
	caughtUp := s.catchUp(ctx)
	defer func() {
		<-caughtUp
		s.cache.RecordDevices(func(d *devices.Cache) { d.Behind = false }) // A standby only explains.
	}()
	select {
	case <-caughtUp:
	case <-time.After(catchUpDelay):
	}
	var g errgroup.Group
	g.SetLimit(inFlight)
	binding := newInFlightCounter()
	for {
		if active, _ := s.queue.Len(); active < batchSize {
			binding.wait(ctx, batchDelay)
		}
		items := s.queue.Pop(ctx, batchSize)
		if items == nil {
			return g.Wait()
		}
		begin := time.Now()
		placed, results, unplaced, failures := s.place(items)
		s.metrics.recordUnschedulable(len(unplaced), begin)
		if len(placed) > 0 {
			binding.begin()
			g.Go(func() error {
				defer binding.end()
				s.bind(ctx, placed, results)
				s.metrics.took(resultScheduled, len(placed), begin)
				return nil
			})
		}
		if len(unplaced) > 0 {
			g.Go(func() error { s.handleUnschedulable(ctx, unplaced, failures); return nil })
		}
	}
}

// place chooses nodes and splits the pods into placed and unplaced ones.
func (s *Scheduler) place(items []*queue.Item) (placed []*queue.Item, results []core.Result, unplaced []*queue.Item, failures []core.Result) {
	items, chosen := s.choose(items)
	for i, res := range chosen {
		switch {
		case res.RetrySoon:
			if res.Blocked != "" {
				f := finding.Finding{Code: finding.Unschedulable, Args: finding.Args{Detail: res.Blocked}}
				s.recorder.Event(items[i].Pod.Object, corev1.EventTypeWarning, "FailedScheduling", "%v", f.Errorf("%s", res.Blocked))
			}
			s.wake(res.Freed)
			s.queue.Retry(items[i])
		case res.Node != nil:
			placed, results = append(placed, items[i]), append(results, res)
			s.wake(res.Freed)
		default:
			unplaced, failures = append(unplaced, items[i]), append(failures, res)
			s.wake(res.Freed)
			if len(res.Displaced) > 0 {
				s.queue.Wake(func(p *core.Pod) bool { return slices.Contains(res.Displaced, p.Object.UID) })
			}
		}
	}
	return placed, results, unplaced, failures
}

// handleUnschedulable reports pods that fit on no node, and then requeues them. In the opposite order, a pod
// could be bound and then be marked unschedulable.
func (s *Scheduler) handleUnschedulable(ctx context.Context, items []*queue.Item, failures []core.Result) {
	pods := objectsOf(items)
	s.report(ctx, items, failures)
	s.updateGroupStatus(ctx, pods, failures)
	failed := s.preempt(ctx, pods, failures)
	for i, it := range items {
		if failed[i] {
			s.wake(s.cache.Withdraw(it.Pod.Object.UID))
			s.queue.Retry(it)
			continue
		}
		if !s.giveUpClaims(ctx, pods[i], failures[i].Stale) || failures[i].Backoff {
			s.queue.Retry(it)
			continue
		}
		s.queue.AddUnschedulable(it)
	}
}

func objectsOf(items []*queue.Item) []*corev1.Pod {
	pods := make([]*corev1.Pod, len(items))
	for i, it := range items {
		pods[i] = it.Pod.Object
	}
	return pods
}

// bind sends the bindings of a batch. Each pod with volumes to bind or with ResourceClaims gets a separate
// transaction; the other pods share as few as their size allows.
func (s *Scheduler) bind(ctx context.Context, items []*queue.Item, results []core.Result) {
	// Finish a started batch even during shutdown, so that the next leader sees the pods bound.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sendTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(maxConcurrency)
	defer func() { _ = g.Wait() }() // none returns an error
	plain, of := make([]*corev1.Pod, 0, len(items)), make([]int, 0, len(items))
	sequences := map[string][]int{}
	pods := objectsOf(items) // An item must not be read after it has returned to the queue.
	for i, it := range items {
		if res := &results[i]; len(res.Volumes) > 0 || res.Devices != nil || res.Waits {
			key := sequenceOf(it.Pod.Object)
			sequences[key] = append(sequences[key], i)
			continue
		}
		plain, of = append(plain, it.Pod.Object), append(of, i)
	}
	for _, sequence := range sequences {
		g.Go(func() error {
			versions := claimVersions{}
			for _, i := range sequence {
				admitted, release := batch.Admit(ctx, pods[i].Size())
				s.bindWithClaims(admitted, items[i], &results[i], versions)
				release()
			}
			return nil
		})
	}
	binding := func(i int) sdk.Operation { return sdk.BindOp(plain[i], results[of[i]].Node.Name) }
	for i, err := range batch.Each(ctx, s.client.TransactEach, plain, binding) {
		s.finishBinding(ctx, items[of[i]], results[of[i]].Node.Name, err)
	}
	s.updateGroupStatus(ctx, pods, nil)
}

// finishBinding handles the response to a binding.
func (s *Scheduler) finishBinding(ctx context.Context, it *queue.Item, node string, err error) {
	if err != nil && sdk.OutcomeUnknown(err) {
		err = s.outcome(ctx, it.Pod.Object, node, err)
	}
	s.bound(it, node, err)
}

// outcome checks whether a binding succeeded after its response was lost.
func (s *Scheduler) outcome(ctx context.Context, pod *corev1.Pod, node string, lost error) error {
	now, err := sdk.Get[*corev1.Pod](ctx, s.client, pod.Namespace, pod.Name)
	if err == nil && now.UID == pod.UID && now.Spec.NodeName == node {
		return nil
	}
	return lost
}

func (s *Scheduler) bound(it *queue.Item, node string, err error) {
	s.metrics.bound(it, err)
	pod := it.Pod.Object
	if err == nil {
		s.cache.FinishBinding(pod.UID)
		s.queue.Done(it)
		s.recorder.Event(pod, corev1.EventTypeNormal, "Scheduled", "Successfully assigned %s/%s to %s", pod.Namespace, pod.Name, node)
		s.log.Debug("bound", "namespace", pod.Namespace, "pod", pod.Name, "node", node, "waited", time.Since(it.Since))
		return
	}
	s.cache.Forget(pod.UID)
	s.wake(node)
	s.queue.WakeAffected(pod)
	s.queue.Retry(it)
	level := slog.LevelWarn
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		// Another client bound or deleted the pod; the informer is about to report that.
		level = slog.LevelDebug
	}
	s.log.Log(context.Background(), level, "pod binding failed", "namespace", pod.Namespace, "pod", pod.Name, "node", node, "error", err)
}
