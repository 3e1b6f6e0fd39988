// Package status computes a pod's status as kubelet does, and writes it to the API.
package status

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/allocation"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/resize"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Reporter reports the status of one pod. One goroutine sets its fields and calls Publish.
type Reporter struct {
	runstate.Scope
	*Writer
	Resizer *resize.Resizer
	Ledger  *allocation.Ledger
	// Devices, RuntimeName and NodeReady are those of pod.Config.
	Devices     []device.Provider
	RuntimeName string
	NodeReady   func() bool
	// ImageVolumes returns the temporary directories of a container's VOLUMEs.
	ImageVolumes func(container string) []corev1.VolumeMountStatus
	// OnRunning is called when the phase changes from Pending to Running.
	OnRunning func()

	// Initialized is that of the last plan.
	Initialized bool
	// Delay says why the pod's first container does not start yet, or is "".
	Delay string
	// Stopped is true if the pod is being deleted and all its containers have exited.
	Stopped bool
}

// observation is the input from which a pod's status is computed.
type observation struct {
	plan.Observed
	*Reporter
	sleepers map[string]plan.Sleeper
}

// Publish writes the pod's status if it changed. The new status is based on the last one written, which may
// be newer than the cached pod's.
func (r *Reporter) Publish(observed *plan.Observed) {
	pod, last := observed.Pod, r.Last()
	o := observation{Observed: *observed, Reporter: r, sleepers: observed.Sleepers()}
	if last != nil {
		o.Pod = pod.DeepCopy()
		o.Pod.Status = MergeForeign(*last.DeepCopy(), pod.Status)
	}
	s := o.status()
	r.Resizer.SetResources(pod, &s)
	if o.Pod.Status.Phase == corev1.PodPending && s.Phase == corev1.PodRunning {
		r.OnRunning()
	}
	r.Ledger.Report(r.UID, &s)
	if podstate.MarkedLost(pod) && (last == nil || r.NodeReady == nil || r.NodeReady()) {
		if ready := condition(&s, corev1.PodReady); ready != nil && ready.Status != corev1.ConditionTrue {
			ready.LastTransitionTime = runstate.Stamp(o.Now) // The node's absence does not count against a rollout's ready timeout.
		}
		r.rewrite(pod, s)
		return
	}
	r.write(pod, s)
}

// status computes the pod's status.
func (o *observation) status() corev1.PodStatus {
	s := *o.Pod.Status.DeepCopy()
	if s.StartTime == nil {
		s.StartTime = new(runstate.Stamp(o.Now))
	}
	s.ObservedGeneration = o.Pod.Generation
	s.QOSClass = resources.QoSClass(o.Pod)
	s.HostIP, s.HostIPs = "", nil
	for _, a := range o.NodeIPs() {
		s.HostIPs = append(s.HostIPs, corev1.HostIP{IP: a.String()})
	}
	if len(s.HostIPs) > 0 {
		s.HostIP = s.HostIPs[0].IP
	}
	if ips := o.IPs(o.Pod); len(ips) > 0 {
		s.PodIP, s.PodIPs = ips[0].String(), nil
		for _, ip := range ips {
			s.PodIPs = append(s.PodIPs, corev1.PodIP{IP: ip.String()})
		}
	}
	s.InitContainerStatuses = o.containers(o.Pod.Spec.InitContainers, s.InitContainerStatuses, true)
	s.ContainerStatuses = o.containers(o.Pod.Spec.Containers, s.ContainerStatuses, false)
	for i, c := range s.ContainerStatuses {
		s.ContainerStatuses[i].VolumeMounts = o.ImageVolumes(c.Name)
	}
	s.EphemeralContainerStatuses = o.ephemeralStatuses(s.EphemeralContainerStatuses)
	s.Phase = o.phase(s)
	if o.Sleep.Record != nil {
		s.Phase = corev1.PodRunning
	}
	if o.Stopped {
		s.Phase = outcome(s)
	}
	if podstate.Terminal(o.Pod) { // A terminal phase is final.
		s.Phase = o.Pod.Status.Phase
	}
	if o.Failure != nil {
		s.Phase, s.Reason, s.Message = corev1.PodFailed, o.Failure.Reason, o.Failure.Message
		if o.Failure.Rejected {
			s.InitContainerStatuses, s.ContainerStatuses = nil, nil
		}
	}
	s.Message = o.Secrets.Redact(s.Message)
	shareMessages(&o.Pod.Spec, &s, o.Secrets)
	o.conditions(&s)
	o.reportDevices(&s)
	return s
}

// reportDevices adds the health of devices to a status. It also delays a terminal phase until the devices are
// released, because the control plane gives the devices of a terminated pod to other pods.
func (o *observation) reportDevices(s *corev1.PodStatus) {
	for i := range s.ContainerStatuses {
		c := &s.ContainerStatuses[i]
		c.AllocatedResourcesStatus = nil
		for _, provider := range o.Devices {
			c.AllocatedResourcesStatus = append(c.AllocatedResourcesStatus, provider.Health(o.Pod, &o.Pod.Spec.Containers[i])...)
		}
	}
	holds := func(provider device.Provider) bool { return slices.Contains(provider.Pods(), string(o.Pod.UID)) }
	if was := &o.Pod.Status; ended(s.Phase) && !ended(was.Phase) && slices.ContainsFunc(o.Devices, holds) {
		s.Phase, s.Reason, s.Message = cmp.Or(was.Phase, corev1.PodPending), was.Reason, was.Message
	}
}
