package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

const (
	// maxSamplePods limits the replicas of one service that a dry run charges to the quotas.
	maxSamplePods = 50
	// placeholderSuffix ends the name under which a dry run creates the replacement of an object.
	placeholderSuffix = "-dry-run"
)

// plannedKeys returns the objects that the command writes.
func (d *deployment) plannedKeys() []watched.Key {
	keys := []watched.Key{d.recordKey()}
	for _, m := range d.objects {
		keys = append(keys, m.key())
	}
	for _, u := range d.units {
		keys = append(keys, watched.KeyOf(u.workload))
	}
	return keys
}

// checkOtherProjects reports the first planned object that belongs to another project.
func (d *deployment) checkOtherProjects() error {
	for _, k := range d.plannedKeys() {
		live := d.before[k]
		if live == nil || live.GetDeletionTimestamp() != nil || d.owns(live) || live.GetLabels()[translate.LabelManagedBy] != translate.Manager {
			continue
		}
		other := live.GetLabels()[translate.LabelProject]
		advice := strings.ReplaceAll(cmp.Or(d.Advice.OtherProject, "choose another --namespace"), "%s", other)
		return fmt.Errorf("%s belongs to project %s: %s", k, other, advice)
	}
	return nil
}

// checkOwners reports the objects that have the name of a planned object, but belong to something else.
func (d *deployment) checkOwners() error {
	if err := d.checkOtherProjects(); err != nil {
		return err
	}
	var errs []error
	for _, k := range d.plannedKeys() {
		live := d.before[k]
		switch {
		case live == nil:
		case live.GetDeletionTimestamp() != nil && k.Kind == claimKind:
			errs = append(errs, fmt.Errorf("%s is being deleted: to keep its data, follow %s", k, volumebinding.RescueGuide))
		case live.GetDeletionTimestamp() != nil && workload.Template(live) == nil:
			errs = append(errs, fmt.Errorf("%s is being deleted: wait until it is gone", k))
		case d.owns(live), k.Kind == claimKind && wasImported(live):
		case live.GetLabels()[translate.LabelManagedBy] == translate.Manager: // The other project's workload is being deleted.
			errs = append(errs, fmt.Errorf("%s is being deleted: wait until it is gone", k))
		default:
			labels := strings.ReplaceAll(d.labels().String(), ",", " ")
			errs = append(errs, fmt.Errorf("%s exists, but is not part of this project: choose another --namespace, or adopt it with "+
				"`kubectl label --overwrite -n %s %[1]s %[3]s`", k, d.Namespace, labels))
		}
	}
	return errors.Join(errs...)
}

// publishedPorts returns the planned Services and Ingresses, by the ports of the nodes that they need.
func (d *deployment) publishedPorts() map[string]manifest {
	wanted := map[string]manifest{}
	for _, m := range d.objects {
		if s, ok := m.typed.(*corev1.Service); ok && s.Spec.Type == corev1.ServiceTypeLoadBalancer {
			for _, p := range s.Spec.Ports {
				wanted[portName(p.Port, p.Protocol)] = m
			}
		} else if m.key().Kind == "Ingress" {
			wanted[portName(80, "")] = m
			wanted[portName(443, "")] = m
		}
	}
	return wanted
}

// checkPorts reports the published ports that other Services hold. A user who may not list the Services of all
// namespaces learns of the other conflicts from the load balancer, after the services have started.
func (d *deployment) checkPorts(ctx context.Context) error {
	wanted := d.publishedPorts()
	if len(wanted) == 0 {
		return nil
	}
	services := watched.All[*corev1.Service](d.before)
	if page, err := sdk.List[*corev1.Service](ctx, d.API, sdk.ListOptions{}); err == nil {
		services = page.Items
	} else if !apierrors.IsForbidden(err) {
		return err
	}
	if slices.ContainsFunc(services, func(s *corev1.Service) bool { return lbpool.FromPool(&s.Status) }) {
		return nil // Each load balancer has its own address.
	}
	var errs []error
	for _, s := range services {
		_, isPlanned := d.manifests[watched.KeyOf(s)]
		isUpdated := s.Namespace == d.Namespace && d.owns(s) && d.updates(workload.ServiceLabel(s)) && (isPlanned || !prune.IsKept(s))
		if len(s.Status.LoadBalancer.Ingress) == 0 || isUpdated {
			continue
		}
		isIngress := s.Namespace == ingressconfig.Namespace
		for _, p := range s.Status.LoadBalancer.Ingress[0].Ports {
			port := portName(p.Port, p.Protocol)
			m, conflicts := wanted[port]
			switch {
			case !conflicts, p.Error != nil, isIngress && m.key().Kind == "Ingress":
			case d.HoldOrphans && s.Namespace == d.Namespace && d.owns(s):
				errs = append(errs, fmt.Errorf("service %s: port %s still belongs to service %s: confirm its removal with `muster git prune`",
					workload.ServiceLabel(m.typed), port, workload.ServiceLabel(s)))
			case m.key().Kind == "Ingress":
				errs = append(errs,
					fmt.Errorf("service %s: the ingress needs port %s, which belongs to %s: publish that Service on another port",
						workload.ServiceLabel(m.typed), port, ingressconfig.Holder(s)))
			default:
				errs = append(errs,
					fmt.Errorf("service %s: port %s of the nodes belongs to %s: publish another port, or route a hostname with --domain",
						workload.ServiceLabel(m.typed), port, ingressconfig.Holder(s)))
			}
		}
	}
	return errors.Join(errs...)
}

func portName(port int32, protocol corev1.Protocol) string {
	return fmt.Sprintf("%d/%s", port, cmp.Or(protocol, corev1.ProtocolTCP))
}

// updates reports whether the objects with a service label will be updated or pruned.
func (d *deployment) updates(label string) bool {
	has := func(u *unit) bool { return workload.ServiceLabel(u.workload) == label }
	return slices.ContainsFunc(slices.Concat(d.units, d.orphans, d.lateOrphans), has) || !slices.ContainsFunc(d.deployed(d.before), has)
}

// result is an object as the server would store it.
type result struct {
	manifest
	done  *sdk.Done
	index int
}

// dryRun has the server check all writes together, and the pods that they would cause. Only pods are subject to Pod
// Security, limit ranges and most quotas.
func (d *deployment) dryRun(ctx context.Context) ([]result, error) {
	steps, err := d.objectSteps()
	if err != nil {
		return nil, err
	}
	var pods, exempt []step
	for _, u := range d.units {
		steps = append(steps, d.manifests[watched.KeyOf(u.workload)].step())
		s := d.samplePods(u)
		if s.mayExceedQuota {
			exempt = append(exempt, s)
		} else {
			pods = append(pods, s)
		}
	}
	for i, s := range steps {
		if s.applied.typed != nil && d.objectToReplace(s.applied) != nil { // A transaction cannot delete and create one object.
			placeholder := manifest{s.applied.fields.DeepCopy(), s.applied.typed}
			placeholder.fields.SetName(s.applied.key().Name + placeholderSuffix)
			steps[i].ops = []sdk.Operation{placeholder.apply()}
			steps[i].mayExceedQuota = true
		}
	}
	var prerequisites []step
	if d.newNamespace {
		account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: d.Namespace, Name: "default"}}
		prerequisites = []step{{
			subject: "namespace " + d.Namespace,
			ops:     []sdk.Operation{sdk.CreateOp(d.namespace()), sdk.CreateOp(account)},
		}}
	}
	return d.dryRunSteps(ctx, prerequisites, slices.Concat(steps, pods, exempt))
}

// dryRunSteps returns the rejections of all steps. Each transaction begins with the prerequisites.
func (d *deployment) dryRunSteps(ctx context.Context, prerequisites, steps []step) (results []result, _ error) {
	var errs []error
	for len(steps) > 0 {
		remaining := slices.Concat(prerequisites, steps)
		tx, stepOf := batch(remaining, len(prerequisites)+1)
		done, err := tx.DryRun(ctx, d.API)
		if err == nil {
			for _, warning := range done.Warnings {
				d.Report.Warnf("%s", warning)
			}
			for op, i := range stepOf {
				if remaining[i].applied.fields != nil {
					results = append(results, result{manifest: remaining[i].applied, done: done, index: op})
				}
			}
			lastStep := stepOf[len(stepOf)-1]
			steps = remaining[lastStep+1:]
			continue
		}
		op, named := sdk.RefusedOperation(err)
		i := stepOf[op]
		rejected := remaining[i]
		reason := sdk.Reason(err)
		switch {
		case !named && tx.Len() > 1, ctx.Err() != nil:
			return nil, err
		case i < len(prerequisites):
			return nil, fmt.Errorf("%s: %s: choose an existing namespace with --namespace", rejected.subject, reason)
		case !rejected.mayExceedQuota || cause.OfRejection(err).Code != finding.QuotaExceeded:
			errs = append(errs, fmt.Errorf("%s: %s%s", rejected.subject, reason, rejected.advice))
		}
		steps = slices.Delete(remaining, i, i+1)[len(prerequisites):]
	}
	return results, errors.Join(errs...)
}

// samplePods creates the pods that a unit adds. A pod that replaces others, or that will terminate, may exceed a quota.
func (d *deployment) samplePods(u *unit) step {
	count := 1
	template := workload.Template(u.workload)
	if w, ok := u.workload.(*appsv1.Deployment); ok {
		count = int(ptr.Deref(w.Spec.Replicas, 1))
	}
	if live := d.before[watched.KeyOf(u.workload)]; live != nil {
		count -= podstate.Count(workload.Pods(d.before, live), podstate.Active)
	}
	s := step{subject: "service " + u.name()}
	s.mayExceedQuota = count <= 0 || watched.KeyOf(u.workload).Kind == "Job" || len(d.orphans)+len(u.predecessors) > 0
	if slices.ContainsFunc(template.Spec.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil }) {
		s.advice = d.Advice.HostPaths
	}
	for range min(max(count, 1), maxSamplePods) {
		pod := &corev1.Pod{ObjectMeta: *template.ObjectMeta.DeepCopy(), Spec: template.Spec}
		pod.Namespace = d.Namespace
		pod.GenerateName = u.workload.GetName() + "-"
		s.ops = append(s.ops, sdk.CreateOp(pod))
		s.bytes += pod.Size()
	}
	return s
}
