package job

import (
	"sync"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/process/batch"
)

const (
	// cacheTimeout is how long a reconcile waits for the caches to show a write. After that it proceeds, and
	// the API server rejects stale writes.
	cacheTimeout = 5 * time.Second
	// burst limits the pods that one transaction creates, deletes and counts, each separately.
	burst = 300
	// readyAfter delays updates of status.ready, which saves most of them for short-lived pods, as in Kubernetes.
	readyAfter = time.Second
	// growth is the slow-start factor for creating pods. An invalid template is rejected only once, and a
	// quota is used in full.
	growth = 16
)

// states holds the Jobs' in-memory state. It is dispensable: a new leader starts without it.
type states struct {
	mu   sync.Mutex
	jobs map[types.UID]*jobState
}

// jobState is the state of one Job. A Job is never reconciled concurrently.
type jobState struct {
	// wrote has the versions that the last transaction replaced, by the object's UID.
	wrote map[types.UID]string
	at    time.Time
	// unready is when status.ready became outdated.
	unready time.Time
	// failures counts the failures since the last success, or is nil if unknown.
	failures *Failures
	// createBatch is the current slow-start batch size, or 0 before the first creation.
	createBatch int
}

func newStates() *states { return &states{jobs: map[types.UID]*jobState{}} }

func (m *states) of(job types.UID) *jobState {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := m.jobs[job]
	if k == nil {
		k = &jobState{}
		m.jobs[job] = k
	}
	return k
}

func (m *states) drop(job types.UID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.jobs, job)
}

// writing records pods that are about to be updated.
func (k *jobState) writing(pods []*corev1.Pod, now time.Time) {
	k.wrote, k.at = map[types.UID]string{}, now
	for _, pod := range pods {
		k.wrote[pod.UID] = pod.ResourceVersion
	}
}

// outdated reports whether the cached Job or any pod predates the last write.
func (k *jobState) outdated(job *batchv1.Job, pods []*corev1.Pod, now time.Time) bool {
	if k.wrote == nil {
		return false
	}
	if now.Sub(k.at) < cacheTimeout {
		if k.wrote[job.UID] == job.ResourceVersion {
			return true
		}
		for _, pod := range pods {
			if k.wrote[pod.UID] == pod.ResourceVersion {
				return true
			}
		}
	}
	k.wrote = nil
	return false
}

// later returns how long to delay a plan that only changes status.ready, and 0 for any other plan.
func (k *jobState) later(job *batchv1.Job, plan Plan, now time.Time) time.Duration {
	if len(plan.Create)+len(plan.Release)+len(plan.Delete) > 0 || ptr.Equal(plan.Status.Ready, job.Status.Ready) {
		return 0
	}
	plan.Status.Ready = job.Status.Ready
	if !equality.Semantic.DeepEqual(plan.Status, job.Status) {
		return 0
	}
	if k.unready.IsZero() {
		k.unready = now
	}
	return k.unready.Add(readyAfter).Sub(now)
}

// largestPod returns the encoded size of the largest pod that the plan writes.
func largestPod(job *batchv1.Job, plan Plan) int {
	largest := max(batch.Largest(plan.Release), batch.Largest(plan.Delete))
	if len(plan.Create) > 0 {
		return max(largest, job.Spec.Template.Size())
	}
	return largest
}

// maxCreate is how many pods may be created now.
func (k *jobState) maxCreate(pods int) int {
	switch {
	case k.createBatch > 0:
		return k.createBatch
	case pods > 0:
		return burst // Its template was accepted before.
	}
	return 1
}

func (k *jobState) grow(created int) {
	if created > 0 {
		k.createBatch = min(max(k.createBatch, created)*growth, burst)
	}
}

func (k *jobState) shrink() { k.createBatch = max(k.createBatch/growth, 1) }
