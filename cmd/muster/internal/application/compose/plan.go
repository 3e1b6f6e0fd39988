package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/images"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/sdk"
)

// isUnscheduled reports whether a unit is the CronJob of a selected job that no longer has a schedule.
func (d *deployment) isUnscheduled(u *unit.Unit) bool {
	job, isJob := d.file.AllJobs()[u.Name()]
	hasSchedule := job.Triggers != nil && len(job.Triggers.Schedule) > 0
	isSelected := len(d.Services) == 0 && !slices.Contains(d.Skip, u.Name())
	return isJob && isSelected && !hasSchedule && workload.IsScheduled(u.Workload)
}

// prepare reads the facts about the cluster, and translates the project.
func (d *deployment) prepare(ctx context.Context) error {
	if err := d.readCluster(ctx); err != nil {
		return err
	}
	return d.translateWithMounts(ctx)
}

func (d *deployment) readCluster(ctx context.Context) (err error) {
	if err := d.client.checkName(d.Before); err != nil {
		return err
	}
	d.remembered, err = d.client.record(d.Before)
	if err != nil {
		return err
	}
	_, err = sdk.Get[*corev1.Namespace](ctx, d.API, "", d.Namespace)
	d.NewNamespace = apierrors.IsNotFound(err)
	if err != nil && !d.NewNamespace && !apierrors.IsForbidden(err) {
		return err
	}
	if nodes, err := sdk.List[*corev1.Node](ctx, d.API, sdk.ListOptions{}); err == nil {
		d.Nodes = nodes.Items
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
		d.remembered.Images[tag] = images.Pinned{Reference: reference}
	}
	d.secrets = d.client.knownSecrets(d.Before)
	d.recall()
	d.updateDomains()
	d.images.PinArchitecture()
	d.file.Translate = d.keepingIdentities(ctx, d.file.Translate)
	return nil
}

// recall applies the values of --skip and the warnings that the project remembers.
func (d *deployment) recall() {
	mayRemember := d.rollback == nil // Both belong to the files, which a rollback does not change.
	if mayRemember {
		d.Skip, d.remembered.Skip = mergeSkip(d.file, d.UpOptions, d.remembered.Skip)
	}
	d.warner = newWarner(d.Update, d.UpOptions, mayRemember)
}

// selectNode sets the node that has the project's absolute paths, if it is known.
func (d *deployment) selectNode() error {
	if d.Node != "" && d.Nodes != nil && d.NodeNamed(d.Node) == nil {
		return fmt.Errorf("--node %s: the cluster has no such node (`kubectl get nodes` lists them)", d.Node)
	}
	previous := d.remembered.Node
	if d.Node == "" {
		d.Node = previous
	} else if previous != "" && previous != d.Node {
		d.Report.Warnf("the files at the absolute paths stay on node %s: copy them to node %s", previous, d.Node)
	}
	if d.Node == "" && len(d.Nodes) == 1 {
		d.Node = d.Nodes[0].Name
	}
	return nil
}

// updateDomains adds the values of --domain to the record, and removes the domains of services that have left the file.
func (d *deployment) updateDomains() {
	d.remembered.Domains = slices.DeleteFunc(mergeDomains(d.remembered.Domains, d.Domains), func(domain string) bool {
		gone := !d.file.Declares(domainService(domain)) && !slices.Contains(d.Domains, domain)
		if gone {
			_, host, _ := strings.Cut(domain, "=")
			d.Report.Warnf("the domain %s no longer applies, because the project has no service %s", host, domainService(domain))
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

func (d *deployment) translateOptions() translate.Options {
	options := translate.Options{
		Namespace:    d.Namespace,
		Skip:         slices.Concat(d.Skip, d.bystanders),
		Node:         d.Node,
		Images:       map[string]string{},
		PodLabels:    map[string]map[string]string{},
		Mounts:       d.data.MountOptions(),
		ReadsImages:  true,
		ImageVolumes: d.remembered.Volumes,
		Names:        d.Names(d.Before),
		Secrets:      d.secrets,
		Protections:  d.remembered.Protections,
	}
	options.Domains = slices.DeleteFunc(slices.Clone(d.remembered.Domains), func(domain string) bool {
		_, disabled := d.file.DisabledServices[domainService(domain)]
		return disabled || slices.Contains(options.Skip, domainService(domain))
	})
	options.ServicePorts, options.ServiceGrants = d.deployedServices()
	options.SharedNetworks = d.joinedByOthers()
	for name, image := range d.remembered.Images {
		options.Images[name] = image.Reference
	}
	for _, claim := range d.Claims(d.Before) {
		options.Claims = append(options.Claims, claim.Name)
	}
	for _, u := range d.Deployed(d.Before) {
		options.PodLabels[workload.ServiceLabel(u.Workload)] = workload.Template(u.Workload).Labels
	}
	return options
}

func (d *deployment) deployedServices() (ports map[string][]int32, grants map[string][]string) {
	ports = map[string][]int32{}
	grants = map[string][]string{}
	for _, service := range watched.All[*corev1.Service](d.Before) {
		if !d.Owns(service) {
			continue
		}
		grants[service.Name] = backendgrant.Grantees(service)
		for _, port := range service.Spec.Ports {
			ports[service.Name] = append(ports[service.Name], port.Port)
		}
	}
	return ports, grants
}

// translate sets the plan, and selects from it.
func (d *deployment) translate() (err error) {
	options := d.translateOptions()
	if node := d.NodeNamed(d.Node); node != nil {
		for _, address := range slices.Backward(node.Status.Addresses) {
			if address.Type == corev1.NodeInternalIP {
				options.NodeIP = address.Address
			}
		}
	}
	d.Plan, err = d.file.Translate(options)
	if err != nil {
		return err
	}
	if len(d.bystanders) == 0 { // Otherwise the plan lacks some routers.
		d.remembered.Protections = d.Plan.Protections
	}
	d.remembered.markCurrent(d.Plan, d.file)
	if d.Plan.Pinned {
		d.remembered.Node = d.Node
	}
	d.Manifests = map[watched.Key]txn.Manifest{}
	d.Objects = nil
	d.Units = nil
	d.orphans = nil
	d.keptOrphans = nil
	if err := d.selectUnits(); err != nil {
		return err
	}
	selects := d.selector()
	for _, object := range d.Plan.Objects {
		m, err := txn.NewManifest(object)
		if err != nil {
			return err
		}
		d.Manifests[m.Key()] = m
		if selects(m) {
			d.Objects = append(d.Objects, m)
		}
	}
	d.findOrphans()
	return nil
}

func (d *deployment) selectUnits() error {
	units := map[watched.Key]*unit.Unit{}
	for _, s := range d.Plan.Services {
		m, err := txn.NewManifest(s.Workload)
		if err != nil {
			return err
		}
		u := units[m.Key()]
		if u == nil {
			u = &unit.Unit{Workload: m.Typed}
			units[m.Key()] = u
			d.Units = append(d.Units, u)
		}
		u.Services = append(u.Services, workload.Service{
			Name:      s.Name,
			Container: s.Container,
			DependsOn: s.DependsOn,
			Retries:   restartsOnFailure(d.file.Services[s.Name]),
		})
		m.Annotate(unit.ServicesAnnotation, txn.JSON(u.Services))
		d.Manifests[m.Key()] = m
	}
	for _, name := range d.Services {
		if !slices.ContainsFunc(d.Units, func(u *unit.Unit) bool { return u.HasAny([]string{name}) }) {
			return fmt.Errorf("the project has no service %s to start", name)
		}
	}
	if len(d.Units) == 0 && d.Source == nil { // A source has checked that such a project is Traefik's.
		return errors.New("no service is selected: name one, or enable its profile with --profile")
	}
	selection := Selection{Services: d.Services, With: Dependencies}
	if d.NoDeps {
		selection.With = Alone
	}
	d.targets = selection.from(graphOf(d.Units)) // The plan lacks the skipped services.
	d.Units = slices.DeleteFunc(d.Units, func(u *unit.Unit) bool { return !u.HasAny(d.targets) })
	d.omitTasks()
	unit.Link(d.Units)
	for _, u := range d.Units {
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

// selector returns a function that reports whether the selected services need an object.
func (d *deployment) selector() func(txn.Manifest) bool {
	claims := map[string]bool{}
	for _, v := range d.Volumes() {
		claims[v.Claim] = true
	}
	labels := map[string]bool{"": true}
	for _, u := range d.Units {
		labels[workload.ServiceLabel(u.Workload)] = true
	}
	return func(m txn.Manifest) bool {
		if m.Key().Kind == update.ClaimKind {
			return claims[m.Key().Name]
		}
		return labels[workload.ServiceLabel(m.Typed)]
	}
}

// findOrphans looks for workloads whose services have left the file, or now run in another service's pod.
func (d *deployment) findOrphans() {
	for _, u := range d.OneOffs(d.Before) {
		if d.RemoveOrphans && u.IsIdle(d.Before) {
			d.orphans = append(d.orphans, u)
		}
	}
	successors := unit.ByService(d.Units)
	for _, u := range d.Deployed(d.Before) {
		successor := successors[u.Name()]
		_, planned := d.Manifests[watched.KeyOf(u.Workload)]
		declared := d.file.Declares(u.Name())
		switch {
		case d.isUnscheduled(u) && prune.IsKept(u.Workload):
			d.keptOrphans = append(d.keptOrphans, u)
		case d.isUnscheduled(u):
			d.orphans = append(d.orphans, u)
		case !planned && declared && successor == nil && d.holdsOrphans() && d.rollback == nil:
			d.Report.Warnf("service %s is skipped or its profile is not enabled, but keeps running: remove it with `%s %[1]s`", u.Name(), d.DownCommand())
		case planned, declared && successor == nil:
		case declared:
			successor.Predecessors = append(successor.Predecessors, u)
		case d.RemoveOrphans && !prune.IsKept(u.Workload):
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
		d.Report.Warnf("service %s is no longer in the Compose file, but keeps running: %s", u.Name(), d.removalOf(u))
	}
}
