package devices

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/dynamic-resource-allocation/resourceclaim"
	"k8s.io/dynamic-resource-allocation/structured"
)

// Remedy returns what to do about an error from Claims.Err.
func Remedy(err error) string {
	switch {
	case errors.Is(err, ErrThrottled):
		return "fix or delete the pods of this namespace whose device allocation times out"
	case errors.Is(err, ErrTimeout):
		return "simplify the ResourceClaim: request fewer devices, or use narrower selectors and fewer constraints"
	// The allocator's errors have no types.
	case strings.Contains(err.Error(), "CEL"):
		return "fix the CEL selector of the ResourceClaim or its DeviceClass; test for an optional attribute with has() before you read it"
	case strings.Contains(err.Error(), "resource pool"):
		return "wait until the pool is complete, or check the logs of the pool's DRA driver"
	case strings.Contains(err.Error(), "claim limit"):
		return fmt.Sprintf("request at most %d devices in one ResourceClaim, or in all extended resources of the pod", resourcev1.AllocationResultsMaxSize)
	}
	return "fix the ResourceClaim or its DeviceClass"
}

// Explain returns why Filter rejects a node, and a remedy in which %s stands for the nodes. Both are empty if
// the node is feasible.
func (c *Claims) Explain(node *corev1.Node) (detail, remedy string) {
	if c == nil {
		return "", ""
	}
	if a := c.elsewhere(node); a != nil {
		return fmt.Sprintf("ResourceClaim %q is allocated devices that this node cannot access", a.object.Name),
			fmt.Sprintf("delete the other pods that use the ResourceClaim %q, so that it can be allocated on %%s", a.object.Name)
	}
	if c.evaluate(node).reason == "" || c.err != nil {
		return "", ""
	}
	if known, ok := c.explained[node.Name]; ok {
		return known[0], known[1]
	}
	detail = "no combination of the available devices satisfies all requests, constraints, capacities and shared counters"
	remedy = "free more devices on %s, or relax the constraints and capacity requests of the ResourceClaim"
	if s := c.search(node); s.limiter.Allow(s.namespace) {
		_ = s.run(node, func(ctx context.Context) error { // After an error, the general text applies.
			why, what, err := s.shortage(ctx, node)
			if why != "" {
				detail, remedy = why, what
			}
			return err
		})
	}
	if c.explained == nil {
		c.explained = map[string][2]string{}
	}
	c.explained[node.Name] = [2]string{detail, remedy}
	return detail, remedy
}

// shortage describes the first request that the node cannot satisfy even on its own.
func (s *search) shortage(ctx context.Context, node *corev1.Node) (detail, remedy string, err error) {
	for _, claim := range s.wanted {
		for i := range claim.Spec.Devices.Requests {
			request := &claim.Spec.Devices.Requests[i]
			for _, r := range slices.Backward(alternatives(request)) { // The preferred subrequest is reported.
				found, err := s.supplyFor(ctx, node, &r, adminAccess(request))
				if err != nil {
					return "", "", err
				}
				detail, remedy = found.shortage(&r)
				if detail == "" {
					break
				}
				detail = s.describe(claim, r.Name) + ": " + detail
			}
			if detail != "" {
				return detail, remedy, nil
			}
		}
	}
	return "", "", nil
}

// describe names a request as its author knows it. A claim for extended resources does not exist yet.
func (s *search) describe(claim *resourcev1.ResourceClaim, request string) string {
	for _, m := range s.mappings {
		if claim.ResourceVersion == "" && m.RequestName == request {
			return fmt.Sprintf("%s of container %s", m.ResourceName, m.ContainerName)
		}
	}
	return fmt.Sprintf("request %s of ResourceClaim %q", request, claim.Name)
}

// supply counts a node's devices for one request.
type supply struct {
	all, matching, tainted, used int64
	taint                        string
	incomplete                   *pool
}

func (s *search) supplyFor(ctx context.Context, node *corev1.Node, r *resourcev1.DeviceSubRequest, admin bool) (out supply, err error) {
	for _, p := range s.reachable(node) {
		if !p.complete() {
			out.incomplete = p.pool
			continue
		}
		used := allocated([]*pool{p.pool}).AllocatedDevices
		for _, slice := range s.slicesOf(p.pool) {
			for i := range slice.Spec.Devices {
				d := &slice.Spec.Devices[i]
				if !accessible(node, slice, d) {
					continue
				}
				out.all++
				if ok, err := s.matches(ctx, r, p.driver, d); err != nil {
					return out, err
				} else if !ok {
					continue
				}
				out.matching++
				if taint := untolerated(d, r.Tolerations); taint != "" {
					out.tainted, out.taint = out.tainted+1, taint
				} else if !admin && used.Has(structured.MakeDeviceID(p.driver, p.name, d.Name)) {
					out.used++
				}
			}
		}
	}
	return out, nil
}

func untolerated(d *resourcev1.Device, tolerations []resourcev1.DeviceToleration) string {
	for _, t := range d.Taints {
		if (t.Effect == resourcev1.DeviceTaintEffectNoSchedule || t.Effect == resourcev1.DeviceTaintEffectNoExecute) &&
			!slices.ContainsFunc(tolerations, func(o resourcev1.DeviceToleration) bool { return resourceclaim.ToleratesTaint(o, t) }) {
			return t.Key + ":" + string(t.Effect)
		}
	}
	return ""
}

func (s supply) shortage(r *resourcev1.DeviceSubRequest) (detail, remedy string) {
	want := max(r.Count, 1)
	if r.AllocationMode == resourcev1.DeviceAllocationModeAll {
		want = max(s.matching, 1)
	}
	switch {
	case s.matching-s.tainted-s.used >= want:
		return "", ""
	case s.matching >= want && s.matching-s.tainted < want:
		return fmt.Sprintf("%d of %d matching devices have an untolerated taint, such as %s", s.tainted, s.matching, s.taint),
			"remove the device taint " + s.taint + " on %s (see kubectl get devicetaintrules), or add a toleration to the request"
	case s.matching >= want:
		return fmt.Sprintf("it needs %d, but %d of %d matching devices are allocated", want, s.used, s.matching),
			"delete pods that use devices of the DeviceClass " + r.DeviceClassName + " on %s"
	case s.incomplete != nil:
		return fmt.Sprintf("the DRA driver %s has not published all ResourceSlices of pool %s", s.incomplete.driver, s.incomplete.name),
			"check the logs of the DRA driver " + s.incomplete.driver + " for %s"
	case s.all == 0:
		return "no DRA driver publishes devices for this node", "run the DRA driver of the DeviceClass " + r.DeviceClassName + " on %s"
	case s.matching == s.all:
		detail = fmt.Sprintf("it needs %d devices, but the node has only %d", want, s.all)
	default:
		detail = fmt.Sprintf("it needs %d, but %d of %d devices match its selectors and the DeviceClass %s", want, s.matching, s.all, r.DeviceClassName)
	}
	return detail, "add matching devices of the DeviceClass " + r.DeviceClassName + " to %s, or change the request's count or selectors"
}

// Waits describes what a pod that has a node still needs from DRA. certain lists known causes of a delay, and
// possible the steps that only the node can observe.
func (c *Cache) Waits(pod *corev1.Pod) (certain, possible []string) {
	for name := range resourceclaim.PodClaims(pod) {
		e := c.claims[types.NamespacedName{Namespace: pod.Namespace, Name: name}]
		switch {
		case e != nil && e.allocation() != nil && (pod.Spec.NodeName == "" || resourceclaim.IsReservedForPod(pod, e.object, false)):
			certain = append(certain, unmetConditions(e.object, e.allocation())...)
			for _, d := range e.allocation().Devices.Results {
				if len(c.pools[poolID{d.Driver, d.Pool}].published) == 0 {
					certain = append(certain, fmt.Sprintf("ResourceClaim %q has device %s, but the DRA driver %s no longer publishes its pool %s; check that the driver runs", name, d.Device, d.Driver, d.Pool))
				}
				possible = append(possible, fmt.Sprintf("the DRA driver %s must prepare device %s of ResourceClaim %q", d.Driver, d.Device, name))
			}
		case pod.Spec.NodeName == "":
		case e == nil:
			certain = append(certain, fmt.Sprintf("ResourceClaim %q does not exist", name))
		default:
			certain = append(certain, fmt.Sprintf("ResourceClaim %q is not allocated and reserved for this pod; only the scheduler allocates devices, so use a nodeSelector instead of nodeName", name))
		}
	}
	return certain, possible
}
