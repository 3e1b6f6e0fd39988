package stats

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// diskInterval is the minimum time between measurements of ephemeral storage, as in kubelet. A
	// measurement walks every file.
	diskInterval = time.Minute
	// diskShare limits measuring to a twentieth of the time.
	diskShare = 20
	// firstDiskTimeout is how long a request waits for the first measurement.
	firstDiskTimeout = time.Second
)

// disks caches the pods' ephemeral storage usage.
type disks struct {
	asked chan struct{}
	first chan struct{} // closed after the first measurement

	mu   sync.Mutex
	pods map[string]written
}

type written struct {
	pod.Disk
	at time.Time
}

func newDisks() disks {
	return disks{asked: make(chan struct{}, 1), first: make(chan struct{}), pods: map[string]written{}}
}

// ask triggers a measurement if one is due. It waits only for the first measurement.
func (d *disks) ask(ctx context.Context) {
	wait.Notify(d.asked)
	select {
	case <-d.first:
		return
	default:
	}
	wait.For(ctx, d.first, firstDiskTimeout)
}

func (d *disks) of(uid string) (pod.Disk, time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w := d.pods[uid]
	return w.Disk, w.at
}

// Run measures the pods' ephemeral storage on demand, until ctx ends.
func (s *Stats) Run(ctx context.Context) error {
	for first := true; ; first = false {
		if !wait.For(ctx, s.disks.asked, wait.Forever) {
			return ctx.Err()
		}
		begin := time.Now()
		s.measureDisks(ctx)
		if first {
			close(s.disks.first)
		}
		if !wait.Sleep(ctx, max(diskInterval, diskShare*time.Since(begin))) {
			return ctx.Err()
		}
	}
}

func (s *Stats) measureDisks(ctx context.Context) {
	found := map[string]written{}
	pods, err := s.cfg.Runtime.Pods(ctx)
	if err != nil {
		s.cfg.Logger.Debug("listing pods for ephemeral storage stats failed", "error", err)
		return
	}
	for _, p := range pods {
		known, ok := s.cfg.Pod(p.Sandbox.Namespace, p.Sandbox.Name)
		if !ok || string(known.UID) != p.Sandbox.PodUID {
			continue
		}
		disk, err := s.measureDisk(ctx, known)
		if err != nil { // The pod may have been removed.
			s.cfg.Logger.Debug("measuring the pod's ephemeral storage failed", "namespace", p.Sandbox.Namespace, "pod", p.Sandbox.Name, "error", err)
			continue
		}
		found[p.Sandbox.PodUID] = written{disk, time.Now()}
	}
	s.disks.mu.Lock()
	defer s.disks.mu.Unlock()
	s.disks.pods = found
}

func (s *Stats) measureDisk(ctx context.Context, p *corev1.Pod) (disk pod.Disk, err error) {
	defer panics.Recover(s.cfg.Logger, "measuring a pod's ephemeral storage", &err)
	return s.cfg.Disk(ctx, p)
}
