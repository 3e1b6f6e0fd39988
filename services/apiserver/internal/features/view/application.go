package view

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/gitstatus"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
)

// application is a project, or one workload outside projects, during one refresh. Such a workload's key has no kind.
type application struct {
	project.Key
	created   int64
	workloads []*item
	tally     project.Tally
	// source is set for a Git source, and for a Compose project or manifests that a source deploys.
	source  *source
	release *item
	// drift is zero unless an application of the project has drifted.
	drift project.Condition
}

// applicationCall returns a stream that reads applications.
func applicationCall(c call) call {
	c.resources = append(workloadResources(), "services", ingresses, httpRoutes, "configmaps", "secrets")
	c.consults = []string{"pods", deployedRecords, gitRecords, helmRecords}
	return c
}

// reach returns the namespace in which the projects of a namespace have their objects, or "" for all.
func reach(namespace string) string {
	if namespace == gitstatus.AdminNamespace {
		return ""
	}
	return namespace
}

// workloads yields the workloads that the caller may list, without the Jobs that have a controller.
func (s *snapshot) workloads(namespace string) iter.Seq[*item] {
	return func(yield func(*item) bool) {
		for _, resource := range workloadResources() {
			for it := range s.items(resource, namespace) {
				controlled := resource == jobs && it.ownerKind != ""
				if !controlled && !yield(it) {
					return
				}
			}
		}
	}
}

// recordedIn returns the sources and releases of a namespace, or of all. They exist even without workloads.
func (f *projectFinder) recordedIn(namespace string) (keys []project.Key) {
	namespaces := []string{namespace}
	if namespace == "" {
		namespaces = slices.Collect(namespacesOf(f.snap.view, "configmaps"))
		namespaces = slices.AppendSeq(namespaces, namespacesOf(f.snap.view, "secrets"))
		slices.Sort(namespaces)
	}
	for _, namespace := range slices.Compact(namespaces) {
		r := f.in(namespace)
		for _, s := range r.sources {
			keys = append(keys, s.Key)
		}
		for name := range r.releases {
			keys = append(keys, project.Key{Kind: project.Helm, Namespace: namespace, Name: name})
		}
	}
	return keys
}

// applications returns the applications of a namespace, or of all, in order. Each workload is in exactly one: its
// outermost project in the selected namespace.
func (f *projectFinder) applications(namespace string) (all []*application) {
	projects := map[project.Key]*application{}
	get := func(key project.Key) *application {
		a := projects[key]
		if a == nil {
			a = f.newProject(key)
			projects[key] = a
			all = append(all, a)
		}
		return a
	}
	isElsewhere := func(key project.Key) bool { return namespace != "" && key.Namespace != namespace }
	for it := range f.snap.workloads(reach(namespace)) {
		keys := slices.DeleteFunc(f.of(it.namespace, it.marks), isElsewhere)
		loose := project.Key{Namespace: it.namespace, Name: it.name}
		switch {
		case len(keys) > 0:
			get(keys[len(keys)-1]).add(f.snap, it)
		case !isElsewhere(loose):
			all = append(all, &application{Key: loose, created: it.created, workloads: []*item{it}})
		}
	}
	for record, d := range f.snap.drift(reach(namespace)) {
		if keys := slices.DeleteFunc(f.of(record.namespace, record.marks), isElsewhere); len(keys) > 0 {
			get(keys[len(keys)-1]).addDrift(record, d)
		}
	}
	for _, key := range f.recordedIn(namespace) {
		get(key)
	}
	slices.SortStableFunc(all, func(a, b *application) int { return a.Compare(b.Key) })
	return all
}

// newProject returns a project without its workloads.
func (f *projectFinder) newProject(key project.Key) *application {
	a := &application{Key: key}
	switch key.Kind {
	case project.Compose:
		target := gitstatus.Target{Kind: gitstatus.Compose, Namespace: key.Namespace, Project: key.Name}
		a.source = f.deployer(key.Namespace, target.Owner(""))
	case project.Manifests:
		a.source = f.deployer(key.Namespace, key.Inventory())
	case project.Git:
		a.source = f.in(key.Namespace).sources[key.Name]
		if a.source != nil {
			a.created = a.source.created
		}
	case project.Helm:
		a.release = f.in(key.Namespace).releases[key.Name]
		if a.release != nil {
			a.created = a.release.created
		}
	}
	return a
}

// add adds a workload to a project. A source's runner is not one of its services.
func (a *application) add(snap *snapshot, it *item) {
	if a.source != nil && it == a.source.runner {
		return
	}
	a.workloads = append(a.workloads, it)
	a.created = min(cmp.Or(a.created, it.created), it.created)
	a.tally.Add(snap.serviceOf(it))
}

// serviceOf returns the state of an application's workload. Its count has only the pods that its status word regards as working.
func (s *snapshot) serviceOf(it *item) project.Service {
	c := s.conditionOf(it)
	resource := it.entry.Key.Resource
	service := project.Service{Health: c.health, Status: c.status, Job: resource == jobs}
	own := s.ownConditionOf(it)
	switch {
	case runsPods(resource):
		service.Pods = s.workingPods(it)
		service.Ready = service.Pods.Desired > 0 && service.Pods.Ready >= service.Pods.Desired
	case own.health == viewv1.Health_HEALTH_HEALTHY: // A CronJob, or a server that runs as a Job, has no completions to await.
		service.Ready = true
	case own.status != health.Exited:
		service.Pods = factsOf(it).pods
	}
	return service.WithMarks(it.marks)
}

// workingPods corrects the replicas as conditionOfReplicas corrects the condition.
func (s *snapshot) workingPods(it *item) project.Count {
	pods := factsOf(it).pods
	if it.health == viewv1.Health_HEALTH_HEALTHY {
		counts := s.countPods(it.namespace)[workloadKey{it.kind.GVK.Kind, it.name}]
		pods.Ready = min(pods.Ready, pods.Desired) - counts.crashing - counts.exited - counts.stopped
		pods.Desired -= counts.stopped
	}
	return pods
}

func (a *application) condition(snap *snapshot) condition {
	var deployment project.Condition
	switch {
	case a.Kind == "":
		s := snap.serviceOf(a.workloads[0])
		return condition{s.Health, s.Status}
	case a.Kind == project.Git && a.source != nil:
		deployment = a.source.Condition()
	case a.release != nil:
		deployment = project.ReleaseCondition(project.ReleaseStatus(a.release.labels))
	}
	if a.drift.Health > deployment.Health {
		deployment = a.drift
	}
	c := a.tally.Condition(deployment)
	return condition{c.Health, c.Status}
}

func (a *application) reference() *viewv1.Reference {
	if a.Kind == "" {
		return a.workloads[0].reference()
	}
	return a.Reference()
}

// ready counts a project's services, or a single workload's pods.
func (a *application) ready(snap *snapshot) string {
	if a.Kind == "" {
		return snap.serviceOf(a.workloads[0]).Pods.Text()
	}
	return a.tally.Services().Text()
}

// version returns the commit, the chart or the images.
func (a *application) version() string {
	switch {
	case a.source != nil:
		commit := a.source.Status.Commit
		return strings.TrimSpace(gitstatus.ShortCommit(commit.ID) + " " + commit.Subject)
	case a.release != nil:
		chart := parsed(a.release, project.ChartOf)
		return strings.TrimSpace(chart.Name + " " + chart.Version)
	case a.Kind == "":
		return strings.Join(factsOf(a.workloads[0]).images, ", ")
	}
	var images []string
	for _, it := range a.workloads {
		for _, image := range factsOf(it).images {
			name, _, _ := strings.Cut(image, "@")
			images = append(images, name[strings.LastIndex(name, "/")+1:])
		}
	}
	return strings.Join(firstDistinct(images), ", ")
}
