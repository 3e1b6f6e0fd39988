package csi

import (
	"context"
	"time"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/process/wait"
)

// Usage returns the latest measurements of a pod's volumes. It does not call drivers.
func (m *Manager) Usage(podUID string) []driver.Measurement {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []driver.Measurement
	for _, u := range m.usesOf(podUID) {
		if !u.Ready || u.volume.measured.IsZero() {
			continue
		}
		for _, name := range u.Names {
			out = append(out, driver.Measurement{Name: name, Claim: u.Claim, Time: u.volume.measured, Usage: u.volume.usage})
		}
	}
	return out
}

// EachMount calls visit for each pod's use of a volume. visit must not call the Manager.
func (m *Manager) EachMount(visit func(driverName string, ready bool)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.volumes {
		for _, p := range v.Publications {
			visit(v.Driver, p.Ready)
		}
	}
}

// measure measures a volume until ctx ends. It has its own goroutine, so that a slow measurement delays no
// mount.
func (m *Manager) measure(ctx context.Context, v *volume) {
	for wait.For(ctx, v.measure, refreshInterval) {
		if err := m.measureOnce(ctx, v); err != nil {
			m.cfg.Logger.Debug("volume usage measurement failed", "driver", v.Driver, "volume", v.Handle, "error", err)
		}
	}
}

func (m *Manager) measureOnce(ctx context.Context, v *volume) error {
	jobs := m.jobs(v, func(p *publication) bool { return p.Ready && !p.released })
	if len(jobs) == 0 {
		return nil
	}
	c, err := m.connect(ctx, v.Driver)
	if err != nil {
		return err
	}
	defer c.close()
	if !c.can[csipb.NodeServiceCapability_RPC_GET_VOLUME_STATS] {
		return nil
	}
	response, err := c.NodeGetVolumeStats(ctx, &csipb.NodeGetVolumeStatsRequest{VolumeId: v.Handle, VolumePath: jobs[0].Target})
	if err != nil || len(response.GetUsage()) == 0 {
		return err
	}
	var used driver.Usage
	for _, u := range response.GetUsage() {
		total, available, taken := max(u.GetTotal(), 0), max(u.GetAvailable(), 0), max(u.GetUsed(), 0)
		switch u.GetUnit() {
		case csipb.VolumeUsage_BYTES:
			used.Capacity, used.Available, used.Used = total, available, taken
		case csipb.VolumeUsage_INODES:
			used.Files, used.FilesFree, used.FilesUsed = total, available, taken
		default:
		}
	}
	m.locked(v, func() { v.usage, v.measured = used, time.Now() })
	return nil
}
