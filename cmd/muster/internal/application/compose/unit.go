package compose

import (
	"encoding/json"
	"slices"

	batchv1 "k8s.io/api/batch/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// servicesAnnotation lists the services of a workload in JSON, so that only `up` needs the Compose file.
const servicesAnnotation = "muster-compose/services"

// oneOffAnnotation marks the Job and the pod of `run` with the name of its service, whose container comes first.
const oneOffAnnotation = "muster-compose/one-off"

// unit is a workload with its services. It has several if they share a pod.
type unit struct {
	// workload is the planned object until the unit is launched, and then the stored object.
	workload     sdk.Object
	services     []workload.Service
	dependencies []dependency
	// predecessors ran the unit's services as workloads of another kind or name.
	predecessors []*unit
	// done is closed when the unit has been launched or stopped. Other goroutines read its fields only afterwards.
	done chan struct{}
	// startedPods is true if the command has started pods, and replaced if they replace those of an existing workload.
	startedPods, replaced bool
	// kept is true if --no-recreate has left the workload as it was.
	kept bool
	// followed is true if the command prints the logs of the unit's services.
	followed bool
	// checked is true if the command leaves failed containers to a checked rollout, and updates other units despite them.
	checked bool
}

// dependency is a service of another unit that a unit waits for.
type dependency struct {
	translate.Dependency
	unit *unit
}

func (u *unit) name() string { return u.services[0].Name }

func (u *unit) service(name string) (workload.Service, bool) {
	i := slices.IndexFunc(u.services, func(s workload.Service) bool { return s.Name == name })
	return u.services[max(i, 0)], i >= 0
}

// hasAny reports whether the unit has one of the services.
func (u *unit) hasAny(names []string) bool {
	return slices.ContainsFunc(u.services, func(s workload.Service) bool { return slices.Contains(names, s.Name) })
}

// divide returns the unit's services that are among names, and its other services.
func (u *unit) divide(names []string) (targets, others []workload.Service) {
	for _, svc := range u.services {
		if slices.Contains(names, svc.Name) {
			targets = append(targets, svc)
		} else {
			others = append(others, svc)
		}
	}
	return targets, others
}

func (u *unit) reaches(other *unit) bool {
	seen := map[*unit]bool{}
	var visit func(dependency) bool
	visit = func(n dependency) bool {
		if n.unit == other {
			return true
		}
		if seen[n.unit] {
			return false
		}
		seen[n.unit] = true
		return slices.ContainsFunc(n.unit.dependencies, visit)
	}
	return visit(dependency{unit: u})
}

// link resolves the dependencies among units, and ignores those on other services. It also ignores a dependency that
// would close a cycle, which is possible if services share a pod.
func link(units []*unit) {
	for _, u := range units {
		u.done = make(chan struct{})
		u.dependencies = nil
	}
	for _, u := range units {
		for _, s := range u.services {
			for _, d := range s.DependsOn {
				i := slices.IndexFunc(units, func(other *unit) bool { return other.hasAny([]string{d.Service}) })
				if i >= 0 && !units[i].reaches(u) {
					u.dependencies = append(u.dependencies, dependency{d, units[i]})
				}
			}
		}
	}
}

// deployed returns the project's workloads.
func (c *Client) deployed(s watched.Snapshot) (units []*unit) {
	for _, o := range watched.All[sdk.Object](s) {
		template := workload.Template(o)
		if template == nil || !c.owns(o) {
			continue
		}
		u := &unit{workload: o}
		err := json.Unmarshal([]byte(o.GetAnnotations()[servicesAnnotation]), &u.services)
		if err != nil || len(u.services) == 0 {
			u.services = nil // The workload is from `muster compose convert`.
			for _, container := range template.Spec.Containers {
				u.services = append(u.services, workload.Service{Name: container.Name, Container: container.Name})
			}
		}
		units = append(units, u)
	}
	return units
}

// named returns the deployed units that have the services, or all units if there are no names.
func (c *Client) named(s watched.Snapshot, names []string) ([]*unit, error) {
	selected, err := c.selected(s, Selection{Services: names})
	return c.unitsOf(s, selected), err
}

// oneOffUnits returns the Jobs of `run`.
func (c *Client) oneOffUnits(s watched.Snapshot) (units []*unit) {
	for _, job := range watched.All[*batchv1.Job](s) {
		svc := workload.Service{Name: job.Annotations[oneOffAnnotation], Container: job.Spec.Template.Spec.Containers[0].Name}
		if svc.Name != "" && job.Spec.Template.Labels[translate.LabelProject] == translate.Name(c.Project) {
			units = append(units, &unit{workload: job, services: []workload.Service{svc}})
		}
	}
	return units
}

func (u *unit) isOneOff() bool { return u.workload.GetAnnotations()[oneOffAnnotation] != "" }

// title names a unit in progress messages.
func (u *unit) title() string {
	if u.isOneOff() {
		return u.workload.GetName()
	}
	return u.name()
}
