package dra

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	healthv1 "k8s.io/kubelet/pkg/apis/dra-health/v1"

	"github.com/musterhq/muster/internal/process/wait"
)

// These are kubelet's values.
const (
	// defaultHealthTimeout is how long a report is valid, unless the driver specifies a timeout.
	defaultHealthTimeout = 30 * time.Second
	healthRetry          = 5 * time.Second
	maxHealthReports     = 16384 // for each instance
)

type deviceKey struct{ pool, name string }

// health is a driver's last report on a device.
type health struct {
	status  corev1.ResourceHealthStatus
	message string
	expires time.Time
}

// watchHealth follows the health of an instance's devices until the instance is deregistered.
func (m *Manager) watchHealth(ctx context.Context, i *instance) {
	for i.conn.GetState() != connectivity.Shutdown {
		stream, err := i.healthClient.NodeWatchResources(ctx, &healthv1.NodeWatchResourcesRequest{})
		for err == nil {
			var report *healthv1.NodeWatchResourcesResponse
			if report, err = stream.Recv(); err == nil {
				m.setHealth(i, func(old map[deviceKey]health) map[deviceKey]health {
					return merge(old, report.GetDevices(), time.Now())
				})
			}
		}
		m.setHealth(i, func(map[deviceKey]health) map[deviceKey]health { return nil })
		if status.Code(err) == codes.Unimplemented {
			return
		}
		if !wait.Sleep(ctx, healthRetry) {
			return
		}
	}
}

// merge returns the reports that are valid after a new report, which need not list all devices.
func merge(old map[deviceKey]health, report []*healthv1.DeviceHealth, now time.Time) map[deviceKey]health {
	out := make(map[deviceKey]health, len(old))
	for key, h := range old {
		if now.Before(h.expires) {
			out[key] = h
		}
	}
	for _, d := range report {
		key := deviceKey{d.GetDevice().GetPoolName(), d.GetDevice().GetDeviceName()}
		if _, ok := out[key]; !ok && len(out) >= maxHealthReports {
			continue
		}
		h := health{status: corev1.ResourceHealthStatusUnknown, message: d.GetMessage(), expires: now.Add(defaultHealthTimeout)}
		switch d.GetHealth() {
		case healthv1.HealthStatus_HEALTHY:
			h.status = corev1.ResourceHealthStatusHealthy
		case healthv1.HealthStatus_UNHEALTHY:
			h.status = corev1.ResourceHealthStatusUnhealthy
		}
		if seconds := d.GetHealthCheckTimeoutSeconds(); seconds > 0 {
			h.expires = now.Add(time.Duration(min(seconds, 1<<31)) * time.Second)
		}
		if limit := corev1.ResourceHealthMessageMaxLength; len(h.message) > limit {
			h.message = strings.ToValidUTF8(h.message[:limit-len("...")], "") + "..."
		}
		out[key] = h
	}
	return out
}

// setHealth replaces an instance's reports, and syncs the pods whose devices have changed. A report that
// merely expires takes effect at the pod's next periodic sync.
func (m *Manager) setHealth(i *instance, change func(old map[deviceKey]health) map[deviceKey]health) {
	m.mu.Lock()
	old := i.health
	reports := change(old)
	i.health = reports
	m.mu.Unlock()
	changed := func(d Device) bool {
		was, is := old[deviceKey{d.Pool, d.Name}], reports[deviceKey{d.Pool, d.Name}]
		return d.Driver == i.Name && (was.status != is.status || was.message != is.message || (was.status != "" && time.Now().After(was.expires)))
	}
	for _, claim := range m.claims.All() {
		if slices.ContainsFunc(claim.Devices, changed) {
			for _, uid := range claim.Pods {
				m.cfg.Workers.Resync(uid)
			}
		}
	}
}

// deviceHealth identifies the device as kubelet does, by its first CDI name if it has one.
func (m *Manager) deviceHealth(d Device) corev1.ResourceHealth {
	out := corev1.ResourceHealth{ResourceID: corev1.ResourceID(d.Driver + "/" + d.Pool + "/" + d.Name), Health: corev1.ResourceHealthStatusUnknown}
	if len(d.CDIDevices) > 0 {
		out.ResourceID = corev1.ResourceID(d.CDIDevices[0])
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, i := range m.instances {
		if h := i.health[deviceKey{d.Pool, d.Name}]; i.Name == d.Driver && time.Now().Before(h.expires) {
			out.Health = h.status
			if h.message != "" {
				out.Message = &h.message
			}
			break
		}
	}
	return out
}

// Health implements device.Provider.
func (m *Manager) Health(pod *corev1.Pod, c *corev1.Container) []corev1.ResourceStatus {
	var out []corev1.ResourceStatus
	for _, u := range m.uses(pod, c) {
		s := corev1.ResourceStatus{Name: u.statusName}
		for _, d := range u.devices() {
			h := m.deviceHealth(d)
			if !slices.ContainsFunc(s.Resources, func(other corev1.ResourceHealth) bool { return other.ResourceID == h.ResourceID }) {
				s.Resources = append(s.Resources, h)
			}
		}
		if s.Name != "" && len(s.Resources) > 0 {
			out = append(out, s)
		}
	}
	return out
}
