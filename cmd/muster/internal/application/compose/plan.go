package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

// prepare reads the facts about the cluster, and translates the project.
func (d *deployment) prepare(ctx context.Context) error {
	if err := d.readCluster(ctx); err != nil {
		return err
	}
	return d.translateWithMounts(ctx)
}

func (d *deployment) readCluster(ctx context.Context) (err error) {
	if err := d.checkName(d.before); err != nil {
		return err
	}
	d.remembered, err = d.record(d.before)
	if err != nil {
		return err
	}
	_, err = sdk.Get[*corev1.Namespace](ctx, d.API, "", d.Namespace)
	d.newNamespace = apierrors.IsNotFound(err)
	if err != nil && !d.newNamespace && !apierrors.IsForbidden(err) {
		return err
	}
	if nodes, err := sdk.List[*corev1.Node](ctx, d.API, sdk.ListOptions{}); err == nil {
		d.nodes = nodes.Items
	} else if !apierrors.IsForbidden(err) {
		return err
	}
	if err := d.selectNode(); err != nil {
		return err
	}
	if err := d.recordSource(ctx); err != nil {
		return err
	}
	if err := d.findAutoscalers(ctx); err != nil {
		return err
	}
	for tag, reference := range d.Pins {
		d.remembered.Images[tag] = pinnedImage{Reference: reference}
	}
	d.updateDomains()
	d.pinArchitecture()
	d.file.Translate = d.keepingTemplates(ctx, d.file.Translate)
	return nil
}

// selectNode sets the node that has the project's absolute paths, if it is known.
func (d *deployment) selectNode() error {
	if d.Node != "" && d.nodes != nil && d.node(d.Node) == nil {
		return fmt.Errorf("--node %s: the cluster has no such node (`kubectl get nodes` lists them)", d.Node)
	}
	previous := d.remembered.Node
	if d.Node == "" {
		d.Node = previous
	} else if previous != "" && previous != d.Node {
		d.Report.Warnf("the files at the absolute paths stay on node %s: copy them to node %s", previous, d.Node)
	}
	if d.Node == "" && len(d.nodes) == 1 {
		d.Node = d.nodes[0].Name
	}
	return nil
}

// updateDomains adds the values of --domain to the record, and removes the domains of services that have left the file.
func (d *deployment) updateDomains() {
	d.remembered.Domains = slices.DeleteFunc(mergeDomains(d.remembered.Domains, d.Domains), func(domain string) bool {
		gone := !d.file.Declares(domainService(domain)) && !slices.Contains(d.Domains, domain)
		if gone {
			d.Report.Warnf("--domain %s no longer applies, because the project has no such service", domain)
		}
		return gone
	})
}

// Declares reports whether the file has a service, in any profile.
func (f File) Declares(service string) bool {
	_, enabled := f.Services[service]
	_, disabled := f.DisabledServices[service]
	return enabled || disabled
}

func (d *deployment) node(name string) *corev1.Node {
	if i := slices.IndexFunc(d.nodes, func(n *corev1.Node) bool { return n.Name == name }); i >= 0 {
		return d.nodes[i]
	}
	return nil
}

func (d *deployment) translateOptions() translate.Options {
	options := translate.Options{
		Namespace:    d.Namespace,
		Skip:         d.Skip,
		Node:         d.Node,
		Images:       map[string]string{},
		Mounts:       d.mounts.options,
		ReadsImages:  true,
		ImageVolumes: d.remembered.Volumes,
	}
	options.Domains = slices.DeleteFunc(slices.Clone(d.remembered.Domains), func(domain string) bool {
		_, disabled := d.file.DisabledServices[domainService(domain)]
		return disabled || slices.Contains(d.Skip, domainService(domain))
	})
	options.SharedNetworks = d.joinedByOthers()
	for name, image := range d.remembered.Images {
		options.Images[name] = image.Reference
	}
	for _, claim := range d.claims(d.before) {
		options.Claims = append(options.Claims, claim.Name)
	}
	return options
}

// translate sets the plan, and selects from it.
func (d *deployment) translate() (err error) {
	options := d.translateOptions()
	if node := d.node(d.Node); node != nil {
		for _, address := range slices.Backward(node.Status.Addresses) {
			if address.Type == corev1.NodeInternalIP {
				options.NodeIP = address.Address
			}
		}
	}
	d.plan, err = d.file.Translate(options)
	if err != nil {
		return err
	}
	if d.plan.Pinned {
		d.remembered.Node = d.Node
	}
	d.manifests = map[watched.Key]manifest{}
	d.objects = nil
	d.units = nil
	d.orphans = nil
	d.keptOrphans = nil
	if err := d.selectUnits(); err != nil {
		return err
	}
	for _, object := range d.plan.Objects {
		m, err := newManifest(object)
		if err != nil {
			return err
		}
		d.manifests[m.key()] = m
		if d.selects(m) {
			d.objects = append(d.objects, m)
		}
	}
	d.findOrphans()
	return nil
}

func (d *deployment) selectUnits() error {
	for _, s := range d.plan.Services {
		m, err := newManifest(s.Workload)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(d.units, func(u *unit) bool { return watched.KeyOf(u.workload) == m.key() })
		if i < 0 {
			i = len(d.units)
			d.units = append(d.units, &unit{workload: m.typed})
		}
		u := d.units[i]
		u.services = append(u.services, workload.Service{
			Name:      s.Name,
			Container: s.Container,
			DependsOn: s.DependsOn,
			Retries:   restartsOnFailure(d.file.Services[s.Name]),
		})
		m.annotate(servicesAnnotation, toJSON(u.services))
		d.manifests[m.key()] = m
	}
	for _, name := range d.Services {
		if !slices.ContainsFunc(d.units, func(u *unit) bool { return u.hasAny([]string{name}) }) {
			return fmt.Errorf("the project has no service %s to start", name)
		}
	}
	if len(d.units) == 0 {
		return errors.New("no service is selected: name one, or enable its profile with --profile")
	}
	selection := Selection{Services: d.Services, With: Dependencies}
	if d.NoDeps {
		selection.With = Alone
	}
	d.targets = selection.from(graphOf(d.units)) // The plan lacks the skipped services.
	d.units = slices.DeleteFunc(d.units, func(u *unit) bool { return !u.hasAny(d.targets) })
	link(d.units)
	for _, u := range d.units {
		d.addChecks(u)
		d.keepReplicas(u)
	}
	return nil
}

func restartsOnFailure(config types.ServiceConfig) bool {
	if config.Deploy != nil && config.Deploy.RestartPolicy != nil {
		return true
	}
	return config.Restart != "" && config.Restart != types.RestartPolicyNo
}

// selects reports whether the selected services need an object.
func (d *deployment) selects(m manifest) bool {
	if m.key().Kind == claimKind {
		return slices.ContainsFunc(d.volumes(), func(v translate.Volume) bool { return v.Claim == m.key().Name })
	}
	label := workload.ServiceLabel(m.typed)
	return label == "" || slices.ContainsFunc(d.units, func(u *unit) bool { return workload.ServiceLabel(u.workload) == label })
}

// findOrphans looks for workloads whose services have left the file, or now run in another service's pod.
func (d *deployment) findOrphans() {
	for _, u := range d.oneOffUnits(d.before) {
		if d.RemoveOrphans && u.isIdle(d.before) {
			d.orphans = append(d.orphans, u)
		}
	}
	for _, u := range d.deployed(d.before) {
		successor := slices.IndexFunc(d.units, func(next *unit) bool { return next.hasAny([]string{u.name()}) })
		_, planned := d.manifests[watched.KeyOf(u.workload)]
		declared := d.file.Declares(u.name())
		switch {
		case d.isUnscheduled(u):
			d.orphans = append(d.orphans, u)
		case !planned && declared && successor < 0 && d.holdsOrphans():
			d.Report.Warnf("service %s is skipped or its profile is not enabled, but keeps running: remove it with `%s %[1]s`", u.name(), d.downCommand())
		case planned, declared && successor < 0:
		case declared:
			d.units[successor].predecessors = append(d.units[successor].predecessors, u)
		case d.RemoveOrphans && !prune.IsKept(u.workload):
			d.orphans = append(d.orphans, u)
		default:
			d.keptOrphans = append(d.keptOrphans, u)
		}
	}
}

func (d *deployment) warnOfOrphans() {
	if d.IgnoreOrphans {
		return
	}
	for _, u := range d.keptOrphans {
		remedy := "remove it with --remove-orphans"
		if prune.IsKept(u.workload) {
			remedy = fmt.Sprintf("pruning is disabled for it, so remove it with `%s %s`", d.downCommand(), u.name())
		}
		d.Report.Warnf("service %s is no longer in the Compose file, but keeps running: %s", u.name(), remedy)
	}
}
