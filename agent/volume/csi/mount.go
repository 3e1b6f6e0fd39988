package csi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/sdk"
)

const (
	// driverWait is how long a pod's worker waits for a driver before it records an event. The call continues.
	driverWait = 30 * time.Second
	// unstageWait is how long a pod's removal waits for the first attempt to unstage its volume.
	unstageWait = 10 * time.Second
	// reportWait is how long a node shutdown waits for the servers, which may be shutting down too.
	reportWait = 3 * time.Second
)

// Mounted returns the host path of a pod's volume, or "" if the volume is not ready. It needs neither the API
// nor the driver.
func (m *Manager) Mounted(pod *corev1.Pod, name string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, u := range m.usesOf(string(pod.UID)) {
		if u.Ready && slices.Contains(u.Names, name) {
			u.pod = pod
			return u.Target
		}
	}
	return ""
}

// Target returns the host path and the driver of a pod's volume. The path is empty if the pod has no such volume.
func (m *Manager) Target(podUID, name string) (path, driverName string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, u := range m.usesOf(podUID) {
		if slices.Contains(u.Names, name) {
			return u.Target, u.volume.Driver
		}
	}
	return "", ""
}

// GIDs returns the Spec.GID of each of a pod's volumes.
func (m *Manager) GIDs(podUID string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var gids []string
	for _, u := range m.usesOf(podUID) {
		gids = append(gids, u.GID)
	}
	return gids
}

// Mount starts to mount a pod's volume, and retries in the background until Release. It returns the host path
// of the directory or block device, a *driver.Pending, or the last attempt's error.
func (m *Manager) Mount(pod *corev1.Pod, name string, spec Spec) (string, error) {
	if m.cfg.Pods.Dir == "" {
		return "", notRegistered(spec.Source.Driver)
	}
	if err := spec.validate(); err != nil {
		return "", err
	}
	u, err := m.request(pod, name, spec)
	if err != nil {
		return "", err
	}
	deadline := time.Now().Add(driverWait)
	return "", &driver.Pending{Wait: func(ctx context.Context) (string, error) {
		var failure error
		err := m.await(ctx, u.volume, deadline, func() bool {
			failure = cmp.Or(u.err, u.waiting, slow(spec.Source.Driver, "mount"))
			if u.Ready {
				failure = nil
			}
			return u.Ready || u.err != nil
		})
		if err := cmp.Or(err, failure); err != nil {
			return "", err
		}
		return u.Target, nil
	}}
}

func slow(name, operation string) error {
	return fmt.Errorf("CSI driver %s is taking long to %s the volume; %s", name, operation, checkDriver)
}

// use is a publication with its volume.
type use struct {
	volume *volume
	*publication
}

// usesOf returns a pod's publications. The lock is held.
func (m *Manager) usesOf(podUID string) []use {
	var out []use
	for _, v := range m.volumes {
		for _, p := range v.Publications {
			if p.PodUID == podUID {
				out = append(out, use{v, p})
			}
		}
	}
	return out
}

// request adds a publication, or updates it, because a user may correct a PersistentVolume that fails to mount.
func (m *Manager) request(pod *corev1.Pod, name string, spec Spec) (use, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := record{Driver: spec.Source.Driver, Handle: spec.Source.VolumeHandle}
	v, ok := m.volumes[r.uniqueName()]
	if !ok {
		v = &volume{record: r}
		m.add(v)
	}
	uid := string(pod.UID)
	target := spec.targetPath(m.cfg.Pods.Root(), uid)
	i := slices.IndexFunc(v.Publications, func(p *publication) bool { return p.Target == target })
	if i < 0 {
		if err := v.admit(uid, &spec); err != nil {
			return use{}, err
		}
		i = len(v.Publications)
		v.Publications = append(v.Publications, &publication{PodUID: uid, Namespace: pod.Namespace, PodName: pod.Name, Target: target})
	}
	p := v.Publications[i]
	if p.pod == nil {
		p.since = time.Now()
		v.wake.send()
	}
	p.pod, p.Spec = pod, spec
	if !slices.Contains(p.Names, name) {
		p.Names = append(p.Names, name)
	}
	return use{v, p}, nil
}

// admit returns an error if another pod's use of the volume excludes this pod. The lock is held.
func (v *volume) admit(podUID string, spec *Spec) error {
	for _, other := range v.Publications {
		switch {
		case other.PodUID == podUID:
		case spec.has(corev1.ReadWriteOncePod):
			return driver.ErrExclusive
		case other.abandoned && !spec.has(corev1.ReadWriteMany, corev1.ReadOnlyMany):
			return driver.ErrAbandoned
		}
	}
	return nil
}

// await calls done with the lock held, until it returns true or the deadline passes. It fails only if ctx ends.
func (m *Manager) await(ctx context.Context, v *volume, deadline time.Time, done func() bool) error {
	timeout := time.After(time.Until(deadline))
	for {
		m.mu.Lock()
		finished, changed := done(), v.changed
		m.mu.Unlock()
		if finished {
			return nil
		}
		select {
		case <-changed:
		case <-timeout:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Release unpublishes a pod's volumes after its containers have terminated. It is idempotent. As in kubelet,
// a failure to unstage does not keep the pod, and is retried in the background.
func (m *Manager) Release(ctx context.Context, podUID string) error {
	m.mu.Lock()
	uses := m.usesOf(podUID)
	for _, u := range uses {
		if !u.released {
			u.released, u.err = true, nil
			u.volume.wake.send()
		}
		if u.state == absent { // It does not wait for a call in progress.
			u.volume.drop(u.publication)
		}
	}
	m.mu.Unlock()
	deadline := time.Now().Add(driverWait)
	var errs []error
	for _, u := range uses {
		errs = append(errs, m.awaitRelease(ctx, u, deadline))
	}
	return errors.Join(errs...)
}

func (m *Manager) awaitRelease(ctx context.Context, u use, deadline time.Time) error {
	v := u.volume
	var failure error
	if err := m.await(ctx, v, deadline, func() bool {
		if !slices.Contains(v.Publications, u.publication) {
			failure = nil
			return true
		}
		failure = fmt.Errorf("UnmountVolume.TearDown failed for volume %q : %w", u.Name, cmp.Or(u.err, slow(v.Driver, "unmount")))
		return u.err != nil
	}); err != nil {
		return err
	}
	if failure != nil {
		pod := &corev1.Pod{Namespace: u.Namespace, Name: u.PodName, UID: types.UID(u.PodUID)}
		m.cfg.Events.Event(pod, corev1.EventTypeWarning, "FailedUnmount", "%v", failure)
		return failure
	}
	// A drain is often followed by a shutdown, which should find the volume unstaged.
	return m.await(ctx, v, time.Now().Add(unstageWait), func() bool { return !v.busy || v.Staging == "" || len(v.Publications) > 0 })
}

// drop removes a publication. The lock is held.
func (v *volume) drop(p *publication) {
	v.Publications = slices.DeleteFunc(v.Publications, func(other *publication) bool { return other == p })
}

// Halt unpublishes and unstages the volumes of stopped pods before a node shutdown, while the drivers and the
// network still work. Call it after Run has returned. Inline volumes stay, because unpublishing deletes them.
func (m *Manager) Halt(ctx context.Context, podUIDs []string) {
	volumes := map[*volume]bool{}
	m.mu.Lock()
	for _, uid := range podUIDs {
		for _, u := range m.usesOf(uid) {
			if !u.Inline {
				u.released, volumes[u.volume] = true, true
			}
		}
	}
	m.mu.Unlock()
	var wg sync.WaitGroup
	for v := range volumes {
		wg.Go(func() {
			if err := errors.Join(m.tearDown(ctx, v), m.save(v)); err != nil {
				m.cfg.Logger.Warn("unmounting a CSI volume before the shutdown failed", "driver", v.Driver, "volume", v.Handle, "error", err)
			}
			m.forget(v)
		})
	}
	wg.Wait()
}

// ReportHalted removes the volumes that Halt has unstaged from the Node's status.volumesInUse, so that they can
// be detached while the node is off. dial is called only if there are such volumes.
func (m *Manager) ReportHalted(ctx context.Context, dial func() (*sdk.Client, error)) {
	if m.cfg.Nodes == nil {
		return
	}
	if node, ok := m.cfg.Nodes.Get("", m.cfg.NodeName); !ok || len(node.Status.VolumesInUse) <= len(m.inUse()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	client, err := dial()
	if err == nil {
		_, err = m.reportInUse(ctx, client)
		_ = client.Close()
	}
	if err != nil {
		m.cfg.Logger.Warn("reporting the unmounted CSI volumes before the shutdown failed; they stay attached", "node", m.cfg.NodeName, "error", err)
	}
}

// Abandon notes that a pod was deleted from the API, as by a forced deletion. Until Release, no other pod can
// mount those of its volumes that allow only one node.
func (m *Manager) Abandon(podUID string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, u := range m.usesOf(podUID) {
		u.abandoned = true
	}
}

// Pods returns the UIDs of the pods that have volumes.
func (m *Manager) Pods() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var uids []string
	for _, v := range m.volumes {
		for _, p := range v.Publications {
			uids = append(uids, p.PodUID)
		}
	}
	return uids
}
