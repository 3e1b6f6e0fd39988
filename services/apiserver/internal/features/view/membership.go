package view

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/workload"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
)

// projectFinder finds the projects of objects during one refresh. It knows only the Git sources and Helm releases whose
// records the caller may list.
type projectFinder struct {
	snap       *snapshot
	namespaces map[string]*recorded
}

// recorded has the sources and releases of a namespace, by name.
type recorded struct {
	sources   map[string]*source
	deployers map[gitstatus.Owner]*source
	releases  map[string]*item
}

type source struct {
	project.Source
	created int64
	// runner is nil if it is missing, or if the caller may not list it.
	runner *item
}

func newProjectFinder(snap *snapshot) *projectFinder {
	return &projectFinder{snap: snap, namespaces: map[string]*recorded{}}
}

func (f *projectFinder) in(namespace string) *recorded {
	r := f.namespaces[namespace]
	if r == nil {
		r = &recorded{}
		r.readSources(f.snap, f.snap.records(gitRecords, namespace))
		r.readReleases(f.snap.records(helmRecords, namespace))
		f.namespaces[namespace] = r
	}
	return r
}

func (r *recorded) readReleases(records []*item) {
	if len(records) == 0 {
		return
	}
	r.releases = map[string]*item{}
	for _, it := range records {
		if project.ReleaseStatus(it.labels) != "" {
			name, _ := project.ParseReleaseName(it.name)
			r.releases[name] = it
		}
	}
}

// readSources relies on the order of names: a source's settings precede its status.
func (r *recorded) readSources(snap *snapshot, records []*item) {
	if len(records) == 0 {
		return
	}
	r.sources = map[string]*source{}
	r.deployers = map[gitstatus.Owner]*source{}
	for _, it := range records {
		name := it.labels[gitstatus.Label]
		s := r.sources[name]
		switch {
		case it.name == gitstatus.Name(name):
			r.sources[name] = newSource(snap, name, it)
		case it.name == gitstatus.StatusName(name) && s != nil:
			s.Status = parsed(it, gitstatus.OutlineOf)
			for _, t := range s.Status.Targets {
				owner := t.Owner(s.Namespace)
				isRival := r.deployers[owner] != nil && t.Failure != nil
				if s.Deploys(t) && !isRival {
					r.deployers[owner] = s
				}
			}
		}
	}
}

func newSource(snap *snapshot, name string, settings *item) *source {
	s := &source{created: settings.created}
	s.Key = project.Key{Kind: project.Git, Namespace: settings.namespace, Name: name}
	s.Settings = parsed(settings, project.SettingsOf)
	if !snap.mayList("deployments.apps", s.Namespace) {
		return s
	}
	s.runner = snap.find("deployments.apps", s.Namespace, settings.name)
	down := s.runner == nil || s.runner.health == viewv1.Health_HEALTH_INACTIVE || health.Unhealthy(s.runner.health)
	s.RunnerDown = down && snap.now.Unix()-s.created > startGrace
	return s
}

// deployer returns the source that deploys objects of a namespace, or nil.
func (f *projectFinder) deployer(namespace string, owner gitstatus.Owner) *source {
	if s := f.in(gitstatus.AdminNamespace).deployers[owner]; s != nil {
		return s
	}
	return f.in(namespace).deployers[owner]
}

// of returns an object's project, and then the source that deploys that project.
func (f *projectFinder) of(namespace string, marks *project.Marks) (keys []project.Key) {
	if marks == nil {
		return nil
	}
	r := f.in(namespace)
	switch {
	case r.sources[marks.Source] != nil:
		return []project.Key{r.sources[marks.Source].Key}
	case r.releases[marks.Release] != nil:
		return []project.Key{{Kind: project.Helm, Namespace: namespace, Name: marks.Release}}
	case marks.Compose != "":
		keys = append(keys, project.Key{Kind: project.Compose, Namespace: namespace, Name: marks.Compose})
	}
	if s := f.deployer(namespace, marks.Owner); s != nil {
		keys = append(keys, s.Key)
	}
	return keys
}

// ofReference returns the projects of an object that the caller may list. A pod or a Job belongs to those of its workload.
func (f *projectFinder) ofReference(ref *viewv1.Reference) []project.Key {
	if ref.GetNamespace() == "" || !f.snap.mayList(ref.Resource, ref.Namespace) {
		return nil
	}
	it := f.snap.find(ref.Resource, ref.Namespace, ref.Name)
	if ref.Resource == "configmaps" {
		it = cmp.Or(findItem(f.snap.records(gitRecords, ref.Namespace), ref.Name), findItem(f.snap.records(deployedRecords, ref.Namespace), ref.Name))
	}
	switch {
	case it == nil:
		return nil
	case ref.Resource == "pods":
		kind, name := workload.Of(it.object())
		return f.ofWorkload(kind, it.namespace, name)
	case ref.Resource == jobs && it.ownerKind == "CronJob":
		return f.ofWorkload(it.ownerKind, it.namespace, it.ownerName)
	}
	return f.of(it.namespace, it.marks)
}

func (f *projectFinder) ofWorkload(kind, namespace, name string) []project.Key {
	for _, resource := range workloadResources() {
		if f.snap.kind(resource).GVK.Kind == kind {
			return f.ofReference(&viewv1.Reference{Resource: resource, Namespace: namespace, Name: name})
		}
	}
	return nil
}

// attribute replaces the problems that concern projects with copies that name those projects.
func (f *projectFinder) attribute(problems []*viewv1.Problem) {
	for i, problem := range problems {
		keys := f.ofReference(problem.Subject)
		for _, ref := range problem.Affected {
			keys = append(keys, f.ofReference(ref)...)
		}
		if len(keys) > 0 {
			slices.SortFunc(keys, project.Key.Compare)
			problems[i] = proto.CloneOf(problem)
			problems[i].Projects = projectReferences(slices.Compact(keys))
		}
	}
}

func projectReferences(keys []project.Key) (references []*viewv1.Reference) {
	for _, key := range keys {
		references = append(references, key.Reference())
	}
	return references
}
