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
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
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
	keys := []watched.Key{d.RecordKey()}
	for _, m := range d.Objects {
		keys = append(keys, m.Key())
	}
	for _, u := range d.Units {
		keys = append(keys, watched.KeyOf(u.Workload))
	}
	return keys
}

// checkOwners reports the objects that have the name of a planned object, but belong to something else.
func (d *deployment) checkOwners() error {
	if err := d.checkOtherProjects(); err != nil {
		return err
	}
	var errs []error
	for _, k := range d.plannedKeys() {
		live := d.Before.Get(k)
		switch {
		case live == nil:
		case live.GetDeletionTimestamp() != nil && k.Kind == update.ClaimKind:
			errs = append(errs, fmt.Errorf("%s is being deleted: to keep its data, follow %s", k, volumebinding.RescueGuide))
		case live.GetDeletionTimestamp() != nil && workload.Template(live) == nil:
			errs = append(errs, fmt.Errorf("%s is being deleted: wait until it is gone", k))
		case d.Owns(live), k.Kind == update.ClaimKind && data.WasImported(live):
		case live.GetLabels()[translate.LabelManagedBy] == translate.Manager: // The other project's workload is being deleted.
			errs = append(errs, fmt.Errorf("%s is being deleted: wait until it is gone", k))
		default:
			labels := strings.ReplaceAll(d.Labels().String(), ",", " ")
			errs = append(errs, fmt.Errorf("%s exists, but is not part of this project: choose another --namespace, or adopt it with "+
				"`kubectl label --overwrite -n %s %[1]s %[3]s`", k, d.Namespace, labels))
		}
	}
	return errors.Join(errs...)
}

// publishedPorts returns the planned Services and Ingresses, by the ports of the nodes that they need.
func (d *deployment) publishedPorts() map[string]txn.Manifest {
	wanted := map[string]txn.Manifest{}
	for _, m := range d.Objects {
		if s, ok := m.Typed.(*corev1.Service); ok && s.Spec.Type == corev1.ServiceTypeLoadBalancer {
			for _, p := range s.Spec.Ports {
				wanted[portName(p.Port, p.Protocol)] = m
			}
		} else if m.Key().Kind == "Ingress" {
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
	services := watched.All[*corev1.Service](d.Before)
	if page, err := sdk.List[*corev1.Service](ctx, d.API, sdk.ListOptions{}); err == nil {
		services = page.Items
	} else if !apierrors.IsForbidden(err) {
		return err
	}
	if slices.ContainsFunc(services, func(s *corev1.Service) bool { return lbpool.FromPool(&s.Status) }) {
		return nil // Each load balancer has its own address.
	}
	var errs []error
	updates := d.updatedLabels()
	for _, s := range services {
		_, isPlanned := d.Manifests[watched.KeyOf(s)]
		isOwn := s.Namespace == d.Namespace && d.Owns(s)
		isUpdated := isOwn && updates(workload.ServiceLabel(s)) && (isPlanned || !prune.IsKept(s))
		if len(s.Status.LoadBalancer.Ingress) == 0 || isUpdated {
			continue
		}
		isIngress := s.Namespace == ingressconfig.Namespace
		orphan := slices.IndexFunc(d.keptOrphans, func(u *unit.Unit) bool { return workload.ServiceLabel(u.Workload) == workload.ServiceLabel(s) })
		for _, p := range s.Status.LoadBalancer.Ingress[0].Ports {
			port := portName(p.Port, p.Protocol)
			m, conflicts := wanted[port]
			switch {
			case !conflicts, p.Error != nil, isIngress && m.Key().Kind == "Ingress":
			case isOwn && prune.IsKept(s):
				errs = append(errs, fmt.Errorf("service %s: port %s still belongs to %s, for which pruning is disabled: run `kubectl delete -n %s %[3]s`",
					workload.ServiceLabel(m.Typed), port, watched.KeyOf(s), d.Namespace))
			case isOwn && orphan >= 0:
				errs = append(errs, fmt.Errorf("service %s: port %s still belongs to service %s: %s",
					workload.ServiceLabel(m.Typed), port, workload.ServiceLabel(s), d.removalOf(d.keptOrphans[orphan])))
			case isOwn && d.HoldOrphans:
				errs = append(errs, fmt.Errorf("service %s: port %s still belongs to service %s: confirm its removal with `muster git prune`",
					workload.ServiceLabel(m.Typed), port, workload.ServiceLabel(s)))
			case m.Key().Kind == "Ingress":
				errs = append(errs,
					fmt.Errorf("service %s: the ingress needs port %s, which belongs to %s: publish that Service on another port",
						workload.ServiceLabel(m.Typed), port, ingressconfig.Holder(s)))
			default:
				errs = append(errs,
					fmt.Errorf("service %s: port %s of the nodes belongs to %s: publish another port, or give the service a domain instead",
						workload.ServiceLabel(m.Typed), port, ingressconfig.Holder(s)))
			}
		}
	}
	return errors.Join(errs...)
}

func portName(port int32, protocol corev1.Protocol) string {
	return fmt.Sprintf("%d/%s", port, cmp.Or(protocol, corev1.ProtocolTCP))
}

// updatedLabels returns a function that reports whether the objects with a service label will be updated or pruned.
func (d *deployment) updatedLabels() func(label string) bool {
	untouched := map[string]bool{}
	for _, u := range d.Deployed(d.Before) {
		untouched[workload.ServiceLabel(u.Workload)] = true
	}
	for _, u := range slices.Concat(d.Units, d.orphans, d.lateOrphans) {
		delete(untouched, workload.ServiceLabel(u.Workload))
	}
	return func(label string) bool { return !untouched[label] }
}

// result is an object as the server would store it.
type result struct {
	txn.Manifest
	done  *sdk.Done
	index int
}

func (r result) stored() (sdk.Object, error) {
	fields, err := txn.StoredFields(r.done, r.index)
	if err != nil {
		return nil, err
	}
	m, err := txn.NewManifest(fields)
	return m.Typed, err
}

// dryRun has the server check all writes together, and the pods that they would cause. Only pods are subject to a
// namespace's Pod Security level, limit ranges and most quotas.
func (d *deployment) dryRun(ctx context.Context) ([]result, error) {
	steps, err := d.objectSteps()
	if err != nil {
		return nil, err
	}
	var pods, exempt []txn.Step
	for _, u := range d.Units {
		m := d.Manifests[watched.KeyOf(u.Workload)]
		apply := m.Step()
		apply.Ops = d.applyOps(m, d.Before.Get(m.Key()))
		steps = append(steps, apply)
		s := d.samplePods(u)
		if s.MayExceedQuota {
			exempt = append(exempt, s)
		} else {
			pods = append(pods, s)
		}
	}
	for i, s := range steps {
		if s.Applied.Typed != nil && d.objectToReplace(s.Applied) != nil { // A transaction cannot delete and create one object.
			placeholder := txn.Manifest{Fields: s.Applied.Fields.DeepCopy(), Typed: s.Applied.Typed}
			placeholder.Fields.SetName(s.Applied.Key().Name + placeholderSuffix)
			steps[i].Ops = []sdk.Operation{placeholder.Apply()}
			steps[i].MayExceedQuota = true
		}
	}
	var prerequisites []txn.Step
	if d.NewNamespace {
		account := &corev1.ServiceAccount{Namespace: d.Namespace, Name: "default"}
		for _, op := range []sdk.Operation{sdk.CreateOp(d.NamespaceObject()), sdk.CreateOp(account)} {
			prerequisites = append(prerequisites, txn.Step{Subject: "namespace " + d.Namespace, Ops: []sdk.Operation{op}})
		}
	}
	return d.dryRunSteps(ctx, prerequisites, slices.Concat(steps, pods, exempt))
}

// rejectionsOnAnyNode follows a failed translation, and leaves the deployment unusable. A user who cannot list nodes must name
// the node of an absolute path, and would only then learn that the path is denied.
func (d *deployment) rejectionsOnAnyNode(ctx context.Context) error {
	if d.Node != "" || d.Nodes != nil {
		return nil
	}
	d.Node = "any"
	if err := d.translate(); err != nil { // The caller has reported these errors.
		return nil
	}
	_, err := d.dryRun(ctx)
	return err
}

// dryRunSteps returns the rejections of all steps. Each transaction begins with the prerequisites.
func (d *deployment) dryRunSteps(ctx context.Context, prerequisites, steps []txn.Step) (results []result, _ error) {
	var errs []error
	denied := map[string]bool{} // the services whose templates the user may not write
	for len(steps) > 0 {
		remaining := slices.Concat(prerequisites, steps)
		tx, stepOf := txn.Batch(remaining, len(prerequisites)+1)
		done, err := tx.DryRun(ctx, d.API)
		if err == nil {
			for _, warning := range done.Warnings {
				d.Once.Warnf("%s", warning)
			}
			for op, i := range stepOf {
				endsStep := op == len(stepOf)-1 || stepOf[op+1] != i
				if !endsStep || remaining[i].Applied.Fields == nil {
					continue
				}
				r := result{Manifest: remaining[i].Applied, done: done, index: op}
				results = append(results, r)
				if len(remaining[i].Ops) == 1 {
					d.noOps.add(r)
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
		fault := cause.OfRejection(err).Args.Fault
		switch {
		case !named && tx.Len() > 1, ctx.Err() != nil:
			return nil, err
		case i < len(prerequisites) && apierrors.IsAlreadyExists(err): // Another project has created the namespace meanwhile.
			prerequisites = slices.Delete(prerequisites, i, i+1)
			continue
		case i < len(prerequisites):
			return nil, fmt.Errorf("%s: %s: choose an existing namespace with --namespace", rejected.Subject, reason)
		case denied[rejected.Subject]:
		case fault == finding.NeedsClusterPermission && rejected.Applied.Fields == nil: // A controller creates the real pods, so only their template matters.
		case fault == finding.NeedsClusterPermission:
			rejected = d.asService(rejected)
			denied[rejected.Subject] = true
			errs = append(errs, fmt.Errorf("%s: %s%s", rejected.Subject, reason, rejected.Advice))
		case !rejected.MayExceedQuota || cause.OfRejection(err).Code != finding.QuotaExceeded:
			if fault != finding.PodSecurity {
				rejected.Advice = ""
			}
			errs = append(errs, fmt.Errorf("%s: %s%s", rejected.Subject, reason, rejected.Advice))
		}
		steps = slices.Delete(remaining, i, i+1)[len(prerequisites):]
	}
	return results, errors.Join(errs...)
}

// asService returns the step of a workload with the subject and the advice of its service.
func (d *deployment) asService(step txn.Step) txn.Step {
	for _, u := range d.Units {
		if watched.KeyOf(u.Workload) == step.Applied.Key() {
			return d.samplePods(u)
		}
	}
	return step
}

// hostAccessAdvice names the settings of a Compose file that exceed the Pod Security level baseline, although they look harmless.
func hostAccessAdvice(spec *corev1.PodSpec) (advice string) {
	if slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil }) {
		advice = "; absolute paths need the Pod Security level privileged: use named volumes, and TZ instead of /etc/localtime"
	}
	hasHostPort := func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.HostPort != 0 })
	}
	if !spec.HostNetwork && slices.ContainsFunc(spec.Containers, hasHostPort) {
		advice += "; a port with a host IP or mode: host needs the Pod Security level privileged: remove the port, and use `kubectl port-forward`"
	}
	return advice
}

// samplePods creates the pods that a unit adds. A pod that replaces others, or that will terminate, may exceed a quota.
func (d *deployment) samplePods(u *unit.Unit) txn.Step {
	count := 1
	template := workload.Template(u.Workload)
	if w, ok := u.Workload.(*appsv1.Deployment); ok {
		count = int(ptr.Deref(w.Spec.Replicas, 1))
	}
	if live := d.Before.Get(watched.KeyOf(u.Workload)); live != nil {
		count -= podstate.Count(workload.Pods(d.Before, live), podstate.Active)
	}
	s := txn.Step{Subject: "service " + u.Name()}
	s.MayExceedQuota = count <= 0 || watched.KeyOf(u.Workload).Kind == "Job" || len(d.orphans)+len(u.Predecessors) > 0
	s.Advice = hostAccessAdvice(&template.Spec)
	for range min(max(count, 1), maxSamplePods) {
		pod := &corev1.Pod{ObjectMeta: *template.ObjectMeta.DeepCopy(), Spec: template.Spec}
		pod.Namespace = d.Namespace
		pod.GenerateName = u.Workload.GetName() + "-"
		s.Ops = append(s.Ops, sdk.CreateOp(pod))
		s.Bytes += pod.Size()
	}
	return s
}
