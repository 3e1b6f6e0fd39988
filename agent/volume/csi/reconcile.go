package csi

import (
	"context"
	"errors"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// refreshInterval is how often a volume is republished, checked for expansion and measured, as in kubelet.
	refreshInterval = time.Minute
	// A failed pass is retried with exponential backoff.
	firstRetry, lastRetry = 500 * time.Millisecond, 15 * time.Second
)

// reconcile is a volume's goroutine. It returns when nothing is left of the volume on this node.
func (m *Manager) reconcile(ctx context.Context, v *volume) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() { m.measure(ctx, v) })
	refreshAt := time.Now().Add(refreshInterval)
	backoff := wait.Backoff{Initial: firstRetry, Max: lastRetry}
	for {
		refresh := !time.Now().Before(refreshAt)
		m.locked(v, func() { v.busy = true })
		err := m.pass(ctx, v, refresh)
		m.locked(v, func() { v.busy = false })
		if err == nil && m.forget(v) {
			return
		}
		if err == nil && refresh {
			refreshAt = time.Now().Add(refreshInterval)
		}
		delay := time.Until(refreshAt)
		if err == nil {
			backoff.Reset()
		} else {
			delay = backoff.Next()
		}
		if !wait.For(ctx, v.wake, delay) {
			return
		}
	}
}

// pass makes one attempt at everything that the volume needs. Its error only causes a retry: each step reports
// its own failure.
func (m *Manager) pass(ctx context.Context, v *volume, refresh bool) (err error) {
	defer panics.Recover(m.cfg.Logger, "mounting a CSI volume", &err)
	errs := []error{m.tearDown(ctx, v)}
	if refresh {
		errs = append(errs, m.refresh(ctx, v))
	}
	for _, j := range m.jobs(v, (*publication).pending) {
		errs = append(errs, m.mount(ctx, j))
	}
	m.releaseAttachment(v)
	if err := m.save(v); err != nil {
		m.cfg.Logger.Warn("saving a CSI volume's record failed; retrying", "driver", v.Driver, "volume", v.Handle, "error", err)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// forget removes a volume that is neither wanted nor staged, which allows the controller to detach it.
func (m *Manager) forget(v *volume) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(v.Publications) > 0 || v.Staging != "" || v.saved != nil {
		return false
	}
	delete(m.volumes, v.uniqueName())
	if v.Attach {
		m.nodeStale.send()
	}
	return true
}

// pending reports whether a pod waits for the publication.
func (p *publication) pending() bool { return p.pod != nil && !p.Ready && !p.released }

// job is a copy of a publication, which can be read without the lock.
type job struct {
	publication
	volume   *volume
	original *publication
}

func (m *Manager) jobs(v *volume, selects func(*publication) bool) []*job {
	m.mu.Lock()
	defer m.mu.Unlock()
	var jobs []*job
	for _, p := range v.Publications {
		if selects(p) {
			jobs = append(jobs, &job{*p, v, p})
		}
	}
	return jobs
}

// mount makes one attempt to make a publication ready, and passes the result to the pod's worker.
func (m *Manager) mount(ctx context.Context, j *job) error {
	v, p := j.volume, j.original
	m.locked(v, func() { p.err = nil })
	err := m.setUp(ctx, j)
	m.locked(v, func() {
		switch {
		case p.released:
		case errors.Is(err, errNotAttached):
			p.waiting = err
		default:
			p.Ready, p.err, p.waiting = err == nil, err, nil
		}
	})
	if err == nil {
		v.measure.send()
	}
	if err == nil || errors.Is(err, driver.ErrAttachLimit) {
		m.cfg.Wake(j.PodUID)
	}
	return err
}

// refresh republishes and expands a volume that is in use. A failure leaves the mounts as they are.
func (m *Manager) refresh(ctx context.Context, v *volume) error {
	jobs := m.jobs(v, func(p *publication) bool { return p.pod != nil && p.Ready && !p.released })
	if len(jobs) == 0 {
		return nil
	}
	d, err := m.driverSpec(ctx, v.Driver)
	if err != nil {
		return err
	}
	var errs []error
	var writer *job
	for _, j := range jobs {
		if j.Claim != "" && !j.ReadOnly {
			writer = j
		}
		if !ptr.Deref(d.RequiresRepublish, false) {
			continue
		}
		if err := m.setUp(ctx, j); err != nil && ctx.Err() == nil {
			m.cfg.Events.Event(j.pod, corev1.EventTypeWarning, "FailedMount", "MountVolume.SetUp failed for volume %q : %v", j.Name, err)
			errs = append(errs, err)
		}
	}
	if writer != nil {
		errs = append(errs, m.expandOnline(ctx, writer))
	}
	return errors.Join(errs...)
}

// tearDown unpublishes the volume from the pods that have released it, and unstages it after the last pod.
func (m *Manager) tearDown(ctx context.Context, v *volume) error {
	var errs []error
	for _, j := range m.jobs(v, func(p *publication) bool { return p.released }) {
		m.locked(v, func() { j.original.err = nil })
		err := m.unpublish(ctx, j)
		m.locked(v, func() {
			j.original.err = err
			if err == nil {
				v.drop(j.original)
			}
		})
		if err == nil {
			m.cfg.Wake(j.PodUID)
		}
		errs = append(errs, err)
	}
	if v.Staging == "" || len(m.jobs(v, func(*publication) bool { return true })) > 0 {
		return errors.Join(errs...)
	}
	err := m.unstage(ctx, v)
	if err != nil && ctx.Err() == nil && err.Error() != v.logged {
		v.logged = err.Error()
		m.cfg.Logger.Warn("unstaging a CSI volume failed; the volume stays attached until a retry succeeds", "driver", v.Driver, "volume", v.Handle, "error", err)
	}
	return err
}
