package replacement

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	// probeTimeout is how long the scheduler and a node have to evaluate a probe.
	probeTimeout = 10 * time.Second
	pollInterval = 25 * time.Millisecond
)

// rejection is why a probe cannot run.
type rejection struct {
	// cause is for the user, and is not parsed.
	cause string
	// node is set if a node has rejected the probe, and findings if the scheduler has.
	node     string
	findings []finding.Finding
}

// probe returns nil if a node accepts a probe with the requests, and also if the result is unknown.
func (c *check) probe(ctx context.Context, where placement, requests corev1.ResourceList) *rejection {
	if c.pod.Spec.PriorityClassName != "" { // The replacement may preempt pods, which a probe must not do.
		requests = nil
	}
	// A LimitRange or a quota may forbid the exact requests.
	for _, resources := range []corev1.ResourceRequirements{resourcesFor(requests), resourcesFor(nil)} {
		if pod, err := sdk.Create(ctx, c.api, c.probePod(where, resources)); err == nil {
			return c.await(ctx, pod)
		}
	}
	pod, err := sdk.Create(ctx, c.api, c.probePod(where, c.pod.Spec.Containers[0].Resources))
	if err != nil {
		return nil
	}
	r := c.await(ctx, pod)
	if r != nil && r.has(finding.InsufficientResource) { // This probe has ignored the capacity that the old pod frees.
		return nil
	}
	return r
}

// await returns a probe's result, and deletes the probe.
func (c *check) await(ctx context.Context, probe *corev1.Pod) *rejection {
	defer c.delete(ctx, probe)
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for wait.Sleep(ctx, pollInterval) {
		pod, err := sdk.Get[*corev1.Pod](ctx, c.api, probe.Namespace, probe.Name)
		if err != nil {
			return nil
		}
		if r, done := c.evaluate(pod); done {
			return r
		}
	}
	return nil
}

func (c *check) delete(ctx context.Context, probe *corev1.Pod) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	_, _ = c.api.Transact(ctx, prune.DeleteOp(probe, sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))})) // It also has a deadline.
}

// evaluate reports whether a probe has a result. A node reports containers only after it has admitted their pod, and
// looks for devices after it has the image.
func (c *check) evaluate(probe *corev1.Pod) (r *rejection, done bool) {
	f := podstate.FailureOf(probe)
	node := probe.Spec.NodeName
	switch {
	case probe.Status.NominatedNodeName != "":
		return nil, true
	case f.Cause == podstate.Unschedulable && f.Reason == corev1.PodReasonUnschedulable:
		return &rejection{cause: strings.TrimSuffix(f.Message, "."), findings: cause.OfScheduling(f.Message)}, true
	case node != "" && f.Cause == podstate.Other && f.Container == nil:
		return &rejection{node: node, cause: fmt.Sprintf("node %s rejects it: %s", node, cmp.Or(f.Message, f.Reason))}, true
	case len(c.devices()) == 0:
		return nil, len(probe.Status.ContainerStatuses) > 0
	case f.Cause == podstate.Config:
		return &rejection{node: node, cause: f.Message}, true
	}
	return nil, f.Cause != "" || podstate.EverRan(probe)
}

func (r *rejection) has(fault finding.Fault) bool {
	return slices.ContainsFunc(r.findings, func(f finding.Finding) bool { return f.Args.Fault == fault })
}

func (r *rejection) isCordoned() bool { return r.has(finding.Cordoned) }

func (r *rejection) selectsNoNode() bool {
	return r.has(finding.NodeAffinity) && len(r.findings) == 1
}

// lacksOnlyPodSlot reports whether a node has reached its limit of pods, which no longer applies once an old pod has stopped.
func (r *rejection) lacksOnlyPodSlot() bool {
	return r.has(finding.TooManyPods) && !r.has(finding.InsufficientResource)
}

func (r *rejection) advice() string {
	hasTaint := func(key string) bool {
		return slices.ContainsFunc(r.findings, func(f finding.Finding) bool { return f.Args.Key == key })
	}
	switch {
	case r.node != "":
		return "remove the setting that the node rejects, or configure the node for it"
	case hasTaint(corev1.TaintNodeDiskPressure):
		return "free disk space on the node"
	case r.has(finding.InsufficientResource):
		return "lower the pod's requests, or add capacity"
	case r.has(finding.HostPortInUse):
		return "choose another host port"
	case r.isCordoned():
		return "uncordon the node with `kubectl uncordon`"
	case r.has(finding.UntoleratedTaint):
		return "remove the node's taint or its cause"
	}
	return "correct the pod's placement, which must include the node of its local volumes"
}
