package dra

import (
	"context"
	"time"

	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// cleanSlices deletes the node's ResourceSlices of drivers that are gone, so that the scheduler stops
// allocating their devices. A stopping driver leaves them, because it cannot know whether it is being updated.
func (m *Manager) cleanSlices(ctx context.Context) {
	for !m.findDrivers(ctx) {
		if !wait.Sleep(ctx, m.cfg.Grace) {
			return
		}
	}
	for {
		var due <-chan time.Time
		driver, deadline := m.nextGone()
		if !deadline.IsZero() {
			due = time.After(time.Until(deadline))
		}
		select {
		case <-ctx.Done():
			return
		case <-m.goneChanged:
		case <-due:
			if _, still := m.nextGone(); still.Equal(deadline) {
				m.deleteSlices(ctx, driver, deadline)
			}
		}
	}
}

// findDrivers starts the grace periods of drivers that were removed while no agent ran.
func (m *Manager) findDrivers(ctx context.Context) (done bool) {
	own := fields.Set{resourcev1.ResourceSliceSelectorNodeName: m.cfg.NodeName}
	for slice, err := range sdk.All[*resourcev1.ResourceSlice](ctx, m.cfg.Client, sdk.ListOptions{FieldSelector: own.String()}) {
		if err != nil {
			if ctx.Err() == nil {
				m.cfg.Logger.Warn("listing the node's ResourceSlices failed; retrying", "node", m.cfg.NodeName, "error", err)
			}
			return false
		}
		m.update(slice.Spec.Driver, func() {})
	}
	return true
}

// nextGone returns the driver whose grace period ends first. The deadline is zero if no driver is gone.
func (m *Manager) nextGone() (driver string, deadline time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, at := range m.gone {
		if deadline.IsZero() || at.Before(deadline) {
			driver, deadline = name, at
		}
	}
	return driver, deadline
}

func (m *Manager) deleteSlices(ctx context.Context, driver string, deadline time.Time) {
	own := fields.Set{resourcev1.ResourceSliceSelectorNodeName: m.cfg.NodeName, resourcev1.ResourceSliceSelectorDriver: driver}
	deleted, err := sdk.DeleteCollection[*resourcev1.ResourceSlice](ctx, m.cfg.Client, sdk.ListOptions{FieldSelector: own.String()}, sdk.DeleteOptions{})
	if len(deleted) > 0 {
		m.cfg.Logger.Info("deleted the ResourceSlices of a DRA driver that is gone", "driver", driver)
	}
	done := err == nil || sdk.IsNotServed(err)
	if !done && ctx.Err() == nil {
		m.cfg.Logger.Warn("deleting the ResourceSlices of a DRA driver that is gone failed; retrying", "driver", driver, "error", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case !m.gone[driver].Equal(deadline): // The driver has returned meanwhile.
	case done:
		delete(m.gone, driver)
	default:
		m.gone[driver] = time.Now().Add(m.cfg.Grace)
	}
}
