package compose

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/moved"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/internal/model/poddata"
)

// Location identifies a project in the cluster.
type Location struct {
	Namespace, Project string
}

// Neighbours are the projects that a source's new project is compared with. Their names are in the form of a label.
type Neighbours struct {
	// Deployed are the targets of the sources in the source's namespace.
	Deployed []Location
	// Vanished are the source's former targets.
	Vanished []Location
}

// MovedError rejects a second, empty copy of a project that has lost its target.
type MovedError struct {
	// Former has the projects that the new project resembles.
	Former []Location
}

func (e *MovedError) Error() string {
	return "this new project has the same services and volumes as a project that is no longer a target, and would not take over its data"
}

// checkMove rejects the first deployment of a project whose directory, name or namespace has changed.
func (d *deployment) checkMove(ctx context.Context) error {
	if d.Source == nil || d.Source.Neighbours == nil || d.exists() {
		return nil
	}
	var matches []Location
	for _, location := range d.formerTargets() {
		former := &Client{API: d.API, Project: location.Project, Namespace: location.Namespace}
		s, err := d.snapshotOf(ctx, former)
		if err != nil {
			return fmt.Errorf("read project %s in namespace %s: %w", location.Project, location.Namespace, err)
		}
		if d.continues(former, s) {
			remembered, _ := former.record(s) // Only that project's deployment needs a readable record.
			location.Project = cmp.Or(loader.NormalizeProjectName(remembered.Project), location.Project)
			matches = append(matches, location)
		}
	}
	if len(matches) == 0 {
		return nil
	}
	return &MovedError{Former: matches}
}

// formerTargets returns the source's vanished projects, and those that a removed source has left in this namespace.
func (d *deployment) formerTargets() []Location {
	locations := slices.Clone(d.Source.Neighbours.Vanished)
	for _, configMap := range watched.All[*corev1.ConfigMap](d.Before) {
		other := &Client{Project: d.OtherOwner(configMap), Namespace: d.Namespace}
		if other.Project == "" || other.RecordKey() != watched.KeyOf(configMap) {
			continue
		}
		remembered, _ := other.record(d.Before) // Only that project's deployment needs a readable record.
		owner := other.recordIn(d.Before).Owner
		isElsewhere := owner.Namespace != "" && owner.Namespace != d.Source.Request.Client.Namespace
		if remembered.FromGit && !isElsewhere {
			locations = append(locations, Location{Namespace: d.Namespace, Project: other.Project})
		}
	}
	locations = slices.DeleteFunc(locations, func(l Location) bool { return slices.Contains(d.Source.Neighbours.Deployed, l) })
	slices.SortFunc(locations, func(a, b Location) int {
		return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(a.Namespace, b.Namespace))
	})
	return slices.Compact(locations)
}

func (d *deployment) snapshotOf(ctx context.Context, former *Client) (s watched.Snapshot, err error) {
	if former.Namespace == d.Namespace {
		return d.Before, nil
	}
	kinds := []watched.Kind{
		watched.Follow[*appsv1.Deployment],
		watched.Follow[*appsv1.DaemonSet],
		watched.Follow[*batchv1.Job],
		watched.Follow[*batchv1.CronJob],
		watched.Follow[*corev1.ConfigMap],
		watched.Follow[*corev1.PersistentVolumeClaim],
	}
	err = former.Watch(ctx, kinds, func(_ context.Context, v *watched.View) error {
		s = v.Now()
		return nil
	})
	return s, err
}

// continues compares the plan with a former project. The plan's PVCs get the names that they would have in that project.
func (d *deployment) continues(former *Client, s watched.Snapshot) bool {
	units := slices.DeleteFunc(former.Deployed(s), func(u *unit.Unit) bool {
		return u.Workload.GetAnnotations()[inventorymeta.Annotation] != "" // Manifests have taken it over.
	})
	before := servicesOf(units, func(service, name string) []string {
		claim := update.ClaimIn(s, name)
		switch {
		case claim == nil:
			return nil
		case claim.Annotations[translate.AnnotationMount] == translate.MountAnonymous:
			return []string{anonymousVolumeOf(service)}
		}
		return []string{name}
	})
	names := former.Names(s)
	own := d.Names(d.Before)
	after := servicesOf(d.Units, func(_, name string) []string {
		plain := own.PlainClaim(name)
		short := strings.TrimPrefix(plain, former.Project+"-") // In Docker, `name: FORMER_data` keeps a volume.
		return []string{names.Claim(plain), names.Claim(short)}
	})
	for i, service := range after { // The plan does not have the volumes that images declare yet.
		after[i].Volumes = append(service.Volumes, anonymousVolumeOf(service.Name))
	}
	return moved.Is(before, after)
}

func anonymousVolumeOf(service string) string { return "anonymous:" + service }

// servicesOf describes the services of units. identify returns the values for a service's PVC.
func servicesOf(units []*unit.Unit, identify func(service, claim string) []string) (services []moved.Service) {
	for _, u := range units {
		pod := &workload.Template(u.Workload).Spec
		for _, container := range pod.Containers {
			i := slices.IndexFunc(u.Services, func(s workload.Service) bool { return s.Container == container.Name })
			if i < 0 {
				continue
			}
			service := moved.Service{Name: u.Services[i].Name, Image: container.Image}
			for _, l := range poddata.Of(&corev1.PodSpec{Volumes: pod.Volumes, Containers: []corev1.Container{container}}) {
				switch {
				case !l.Writable:
				case l.Kind == poddata.Claim:
					service.Volumes = append(service.Volumes, identify(service.Name, l.Name)...)
				default:
					service.Volumes = append(service.Volumes, l.Name+":"+l.Path)
				}
			}
			services = append(services, service)
		}
	}
	return services
}
