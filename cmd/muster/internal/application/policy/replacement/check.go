package replacement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/sdk"
)

// maxProbes limits the old nodes that a check tries, and also the other nodes.
const maxProbes = 5

// Plan is everything that one deployment does to the pods of one namespace.
type Plan struct {
	Updates []Update
	// ChangesAdmission is true if the deployment changes the namespace's quotas or limit ranges, so that their
	// present state says nothing about the replacements.
	ChangesAdmission bool
}

// Check returns an error for each update that would stop a working pod, and whose replacement is known not to start.
// It leaves no object behind.
func (p Plan) Check(ctx context.Context, api *sdk.Client) error {
	errs := make([]error, len(p.Updates))
	var running sync.WaitGroup
	for i, u := range p.Updates {
		working := u.atRisk()
		if working == nil {
			continue
		}
		c := &check{
			Update:  u,
			api:     api,
			others:  slices.Concat(p.Updates[:i], p.Updates[i+1:]),
			working: working,
			pod:     u.newPod(),
		}
		running.Go(func() { errs[i] = c.run(ctx, p.ChangesAdmission) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// check examines one update.
type check struct {
	Update

	api    *sdk.Client
	others []Update
	// working is the old pod at risk, and pod is its replacement.
	working, pod *corev1.Pod
}

func (c *check) run(ctx context.Context, changesAdmission bool) error {
	if !changesAdmission {
		if err := cmp.Or(c.checkAdmission(ctx), c.checkQuotas(ctx)); err != nil {
			return err
		}
	}
	if strings.HasPrefix(c.pod.Spec.PriorityClassName, "system-") { // A node admits a critical pod where it rejects a probe.
		return nil
	}
	r := c.findNode(ctx)
	if r == nil || (c.isDaemonSet() && r.selectsNoNode()) { // A DaemonSet without nodes is turned off on purpose.
		return ctx.Err()
	}
	return c.reject(r.cause, r.advice())
}

// checkAdmission reports a replacement that lacks the requests or limits that a quota demands. The deployment may resolve
// other rejections, such as a missing ServiceAccount. Both executors have checked Pod Security for all workloads.
func (c *check) checkAdmission(ctx context.Context) error {
	pod := c.pod.DeepCopy()
	pod.Namespace = c.working.Namespace
	pod.Name = ""
	pod.GenerateName = c.Next.GetName() + "-"
	_, err := new(sdk.Transaction).Add(sdk.CreateOp(pod)).DryRun(ctx, c.api)
	if err != nil && cause.OfRejection(err).Args.Fault == finding.QuotaNeedsRequests {
		return c.reject(sdk.Reason(err), "set the requests and limits that the ResourceQuota demands")
	}
	return nil
}

func (c *check) reject(reason, advice string) error {
	return fmt.Errorf("%s: the update would stop the working pod %s, but its replacement cannot start: %s\nto continue, %s; to deploy anyway, %s",
		c.Subject, c.working.Name, reason, advice, c.Override)
}

// findNode returns nil unless every node rejects the replacement. It begins with the old pods' nodes, where the old pods
// free capacity. A node's own rejection is more specific than the scheduler's, and takes precedence.
func (c *check) findNode(ctx context.Context) *rejection {
	if node := c.pod.Spec.NodeName; node != "" {
		return c.probe(ctx, placement{}, c.shortfall(requestsOf, node))
	}
	anywhere := placement{hosts: c.hostsOfVolumes(ctx)}
	var byNode *rejection
	note := func(r *rejection) {
		if r.node != "" {
			byNode = r
			anywhere.excluded = append(anywhere.excluded, r.node)
		}
	}
	nodes := c.freedNodes()
	for _, node := range nodes[:min(len(nodes), maxProbes)] {
		r := c.probe(ctx, placement{hosts: anywhere.hosts, node: node}, c.shortfall(requestsOf, node))
		if r == nil || r.lacksOnlyPodSlot() {
			return nil
		}
		if r.isCordoned() && c.volumesFollowPods(ctx) {
			anywhere.hosts = nil
		}
		note(r)
	}
	requests := requestsOf(c.pod)
	if len(nodes) > maxProbes { // An untried node may get enough capacity.
		requests = nil
	}
	for range maxProbes {
		r := c.probe(ctx, anywhere, requests)
		if r == nil {
			return nil
		}
		if r.node == "" && byNode == nil {
			return r
		}
		if r.node == "" {
			break
		}
		note(r)
	}
	return byNode
}

// freedNodes returns the nodes of the old pods, and then those on which other updates free capacity.
func (c *check) freedNodes() []string {
	nodes := []string{c.working.Spec.NodeName}
	add := func(node string) {
		if node != "" && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	for _, pod := range podsOn(c.Old, "") {
		add(pod.Spec.NodeName)
	}
	for _, other := range c.others {
		for _, pod := range other.Old {
			if len(other.surplus(requestsOf, pod.Spec.NodeName)) > 0 {
				add(pod.Spec.NodeName)
			}
		}
	}
	return nodes
}
