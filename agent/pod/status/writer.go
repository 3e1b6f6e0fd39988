package status

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

// API writes statuses. A missing pod is a Kubernetes NotFound error.
type API interface {
	// UpdateStatus writes a pod's status, even if the pod has changed since its resourceVersion, and returns
	// the new resourceVersion. merged reports that the pod had changed.
	UpdateStatus(ctx context.Context, pod *corev1.Pod) (resourceVersion string, merged bool, err error)
}

// rewriteInterval is the minimum time between two rewrites. While the agent's copy of its Node is stale, the node
// controller overwrites each of them immediately.
const rewriteInterval = 250 * time.Millisecond

// Writer writes one pod's status in the background. It writes only the latest status, only if it
// changed, and retries until it succeeds.
type Writer struct {
	api  API
	log  *slog.Logger
	kick chan struct{}

	mu      sync.Mutex
	pending *corev1.Pod
	latest  *corev1.PodStatus // submitted last
	version string            // resourceVersion after the last write
	merged  string            // resourceVersion after the last write that found another component's change
	seen    string            // resourceVersion of the pod that was submitted last
	idle    chan struct{}     // closed while nothing is pending or being written

	rewriting   bool // pending is a rewrite
	nextRewrite time.Time
}

// NewWriter returns a Writer, which Run starts.
func NewWriter(api API, log *slog.Logger) *Writer {
	idle := make(chan struct{})
	close(idle)
	return &Writer{api: api, log: log, kick: make(chan struct{}, 1), idle: idle}
}

func sameStatus(a, b corev1.PodStatus) bool { return equality.Semantic.DeepEqual(a, b) }

// write submits a status. pod is the latest known version.
func (s *Writer) write(pod *corev1.Pod, status corev1.PodStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observe(pod)
	if s.latest != nil && sameStatus(*s.latest, status) {
		return
	}
	if s.latest == nil && sameStatus(pod.Status, status) {
		s.latest = &status
		return
	}
	s.store(pod, status)
}

// rewrite submits a status that another component has overwritten. It is written again unless pod is older
// than the last write, even while a write is pending, because the server may have applied that write already.
// The status can be delayed by rewriteInterval.
func (s *Writer) rewrite(pod *corev1.Pod, status corev1.PodStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observe(pod)
	if s.latest != nil && sameStatus(*s.latest, status) && newer(pod.ResourceVersion, s.version) == s.version {
		return
	}
	s.store(pod, status)
	s.rewriting = true
}

// observe forgets the earlier writes if a cluster restore has returned the pod to an older version; the lock is held.
func (s *Writer) observe(pod *corev1.Pod) {
	if s.seen != "" && newer(pod.ResourceVersion, s.seen) != pod.ResourceVersion {
		s.latest = nil
		s.version = ""
		s.merged = ""
	}
	s.seen = pod.ResourceVersion
}

// store hands a status to Run; the lock is held.
func (s *Writer) store(pod *corev1.Pod, status corev1.PodStatus) {
	s.latest = &status
	p := pod.DeepCopy()
	p.Status = *status.DeepCopy()
	s.pending, s.rewriting = p, false
	select {
	case <-s.idle:
		s.idle = make(chan struct{})
	default:
	}
	wait.Notify(s.kick)
}

// Last returns the status that was submitted last, or nil. The caller must not change it.
func (s *Writer) Last() *corev1.PodStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

// Flush waits until all is written or the timeout expires. It returns false if ctx ends first.
func (s *Writer) Flush(ctx context.Context, timeout time.Duration) bool {
	s.mu.Lock()
	idle := s.idle
	s.mu.Unlock()
	return wait.For(ctx, idle, timeout)
}

// Run writes until ctx ends.
func (s *Writer) Run(ctx context.Context) {
	for wait.For(ctx, s.kick, wait.Forever) {
		backoff := wait.Backoff{Initial: 100 * time.Millisecond, Max: 5 * time.Second}
		for {
			left, err := s.writePending(ctx)
			if !left {
				break
			}
			if err != nil && !wait.Sleep(ctx, backoff.Next()) {
				return
			}
		}
	}
}

// writePending writes the latest status, and reports whether another write is needed.
func (s *Writer) writePending(ctx context.Context) (left bool, err error) {
	s.mu.Lock()
	pod := s.pending
	if pod == nil {
		s.mu.Unlock()
		return false, nil
	}
	if early := time.Until(s.nextRewrite); s.rewriting && early > 0 {
		s.mu.Unlock()
		return wait.For(ctx, s.kick, early), nil
	}
	if s.rewriting {
		s.nextRewrite = time.Now().Add(rewriteInterval)
	}
	if newer(s.merged, pod.ResourceVersion) == pod.ResourceVersion { // The pod lacks only this Writer's changes.
		pod.ResourceVersion = newer(pod.ResourceVersion, s.version)
	}
	s.mu.Unlock()
	version, merged, err := s.update(ctx, pod)
	if err != nil && !apierrors.IsNotFound(err) {
		if ctx.Err() == nil {
			s.log.Warn("pod status update failed", "error", err)
		}
		return true, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version = newer(s.version, version)
	if merged {
		s.merged = version
	}
	if s.pending != pod {
		return true, nil // A newer status was submitted meanwhile.
	}
	s.pending = nil
	close(s.idle)
	return false, nil
}

func (s *Writer) update(ctx context.Context, pod *corev1.Pod) (version string, merged bool, err error) {
	defer panics.Recover(s.log, "writing a pod's status", &err)
	return s.api.UpdateStatus(ctx, pod)
}

// newer is the later of two resourceVersions.
func newer(a, b string) string {
	na, errA := strconv.ParseUint(a, 10, 64)
	nb, errB := strconv.ParseUint(b, 10, 64)
	if errA != nil || (errB == nil && nb > na) {
		return b
	}
	return a
}

// MergeForeign copies the conditions and fields that other components own from the stored status, and removes
// the conditions that those components have removed.
func MergeForeign(own, inCluster corev1.PodStatus) corev1.PodStatus {
	own.ResourceClaimStatuses, own.ExtendedResourceClaimStatus = inCluster.ResourceClaimStatuses, inCluster.ExtendedResourceClaimStatus
	own.Conditions = slices.DeleteFunc(own.Conditions, func(c corev1.PodCondition) bool {
		// The agent sets DisruptionTarget too.
		return !agentOwns(c.Type) && c.Reason != corev1.PodReasonTerminationByKubelet && condition(&inCluster, c.Type) == nil
	})
	for _, c := range inCluster.Conditions {
		if agentOwns(c.Type) {
			continue
		}
		if old := condition(&own, c.Type); old == nil {
			own.Conditions = append(own.Conditions, c)
		} else {
			*old = c
		}
	}
	return own
}

func agentOwns(t corev1.PodConditionType) bool {
	switch t {
	case corev1.PodReadyToStartContainers, corev1.PodInitialized, corev1.ContainersReady, corev1.PodReady, corev1.PodScheduled,
		corev1.PodResizePending, corev1.PodResizeInProgress, corev1.AllContainersRestarting, podsleep.Condition, dockercompat.Healthy,
		dockercompat.RequestsHandled:
		return true
	}
	return false
}
