package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/composemeta"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
)

const (
	claims = "persistentvolumeclaims"
	// maxMembers limits the services and the volumes on a project's page.
	maxMembers = 200
)

// WatchProject implements ViewService.
func (s *Service) WatchProject(request *viewv1.WatchProjectRequest, stream viewv1.ViewService_WatchProjectServer) error {
	key := project.Key{Kind: project.Kind(request.Kind), Namespace: request.Namespace, Name: request.Name}
	needs := map[project.Kind][]string{
		project.Compose:   workloadResources(),
		project.Git:       {"configmaps"},
		project.Helm:      {"secrets"},
		project.Manifests: {"configmaps"},
	}
	isWorkload := slices.Contains(workloadResources(), request.Kind)
	if isWorkload {
		needs[key.Kind] = []string{request.Kind}
	}
	switch {
	case needs[key.Kind] == nil:
		return rpc.Refused(apierrors.NewBadRequest(fmt.Sprintf("unknown kind of project %q: use compose, git, helm, manifests or the resource of a workload", clipped(request.Kind))))
	case key.Namespace == "" || key.Name == "" || max(len(key.Namespace), len(key.Name)) > maxText:
		return rpc.Refused(apierrors.NewBadRequest(fmt.Sprintf("a project needs a namespace and a name of at most %d bytes", maxText)))
	}
	c := applicationCall(call{
		method:    viewv1.ViewService_WatchProject_FullMethodName,
		namespace: key.Namespace,
		interval:  250 * time.Millisecond,
		idle:      2 * cellLifetime,
	})
	c.resources = append(c.resources, claims, gateways)
	var last *viewv1.WatchProjectResponse
	return s.watch(stream.Context(), c, func(snap *snapshot) error {
		if err := snap.require(key.Namespace, needs[key.Kind]...); err != nil {
			return err
		}
		describe := newProjectFinder(snap).describe
		if isWorkload {
			describe = snap.describeSingle
		}
		response := describe(key)
		if !proto.Equal(response, last) {
			snap.send(stream, response)
		}
		last = response
		return nil
	})
}

func (f *projectFinder) belongs(it *item, key project.Key) bool {
	if key.Kind == project.Manifests {
		return it.marks != nil && it.marks.Owner == key.Inventory()
	}
	return slices.Contains(f.of(it.namespace, it.marks), key)
}

// describeSingle describes one workload, whose resource is the key's kind.
func (s *snapshot) describeSingle(key project.Key) *viewv1.WatchProjectResponse {
	it := s.find(string(key.Kind), key.Namespace, key.Name)
	if it == nil {
		return &viewv1.WatchProjectResponse{}
	}
	services := describeServices(s, []*item{it})
	return &viewv1.WatchProjectResponse{
		Exists:        true,
		Health:        services[0].Health,
		Status:        services[0].Status,
		Ready:         services[0].Ready,
		Created:       &timestamppb.Timestamp{Seconds: it.created},
		Services:      services,
		ServicesTotal: 1,
	}
}

func (f *projectFinder) describe(key project.Key) *viewv1.WatchProjectResponse {
	a := f.newProject(key)
	for it := range f.snap.workloads(reach(key.Namespace)) {
		if f.belongs(it, key) {
			a.add(f.snap, it)
		}
	}
	for record, d := range f.snap.drift(reach(key.Namespace)) {
		if f.belongs(record, key) {
			a.addDrift(record, d)
		}
	}
	c := a.condition(f.snap)
	isSource := key.Kind == project.Git && a.source != nil
	response := &viewv1.WatchProjectResponse{
		Exists:        len(a.workloads) > 0 || isSource || a.release != nil || a.drift != project.Condition{},
		Health:        c.health,
		Status:        c.status,
		Ready:         a.ready(f.snap),
		Services:      describeServices(f.snap, a.workloads),
		ServicesTotal: uint32(len(a.workloads)),
		Volumes:       f.volumesOf(a),
		PodSelector:   podSelector(a.workloads),
		Markers:       []*viewv1.Marker{key.Marker()},
	}
	if response.Exists {
		response.Created = &timestamppb.Timestamp{Seconds: a.created}
	}
	if isSource {
		response.Markers = append(response.Markers, a.source.Markers()...)
	}
	if a.source != nil {
		response.Git = a.source.Describe(key)
		if a.source.runner != nil {
			response.Git.Runner = a.source.runner.reference()
		}
	}
	if key.Kind == project.Compose || key.Kind == project.Manifests {
		response.Record = f.describeRecord(key, a.source)
	}
	if a.release != nil {
		response.Helm = describeRelease(a.release)
	}
	return response
}

func describeRelease(secret *item) *viewv1.HelmRelease {
	chart := parsed(secret, project.ChartOf)
	_, revision := project.ParseReleaseName(secret.name)
	return &viewv1.HelmRelease{
		Chart:        chart.Name,
		ChartVersion: chart.Version,
		AppVersion:   chart.AppVersion,
		Revision:     revision,
		Status:       project.ReleaseStatus(secret.labels),
		Updated:      &timestamppb.Timestamp{Seconds: secret.created},
	}
}

func describeServices(snap *snapshot, workloads []*item) (services []*viewv1.ProjectWorkload) {
	ranks := map[*item]int{}
	for _, it := range workloads {
		switch s := snap.serviceOf(it); {
		case s.OneOff:
			ranks[it] = 1
		case health.Unhealthy(s.Health):
			ranks[it] = -1
		}
	}
	sorted := slices.SortedStableFunc(slices.Values(workloads), func(a, b *item) int {
		return cmp.Or(cmp.Compare(ranks[a], ranks[b]), cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name))
	})
	routes := routeFinder{snap: snap}
	for _, it := range sorted[:min(len(sorted), maxMembers)] {
		s := snap.serviceOf(it)
		service := &viewv1.ProjectWorkload{
			Object:    it.reference(),
			Health:    s.Health,
			Status:    s.Status,
			Ready:     s.Pods.Text(),
			Images:    factsOf(it).images,
			Addresses: routes.addresses(it),
			Stopped:   s.Stopped,
			OneOff:    s.OneOff,
		}
		if it.marks != nil && it.marks.Compose != "" && !s.OneOff {
			service.Project = project.Key{Kind: project.Compose, Namespace: it.namespace, Name: it.marks.Compose}.Reference()
			service.Services = factsOf(it).services
		}
		services = append(services, service)
	}
	return services
}

// volumesOf also finds the PVCs of a StatefulSet's former replicas, which still have data.
func (f *projectFinder) volumesOf(a *application) (volumes []*viewv1.Reference) {
	mounted := map[[2]string]bool{}
	for _, it := range a.workloads {
		for _, name := range factsOf(it).claims {
			mounted[[2]string{it.namespace, name}] = true
		}
	}
	for it := range f.snap.items(claims, reach(a.Namespace)) {
		prefix := strings.TrimRight(it.name, "0123456789")
		isOfReplica := strings.HasSuffix(prefix, "-") && mounted[[2]string{it.namespace, prefix}]
		if isOfReplica || mounted[[2]string{it.namespace, it.name}] || f.belongs(it, a.Key) {
			volumes = append(volumes, it.reference())
		}
	}
	return volumes[:min(len(volumes), maxMembers)]
}

// podSelector returns a label with the project's name that the pods of all workloads have, or "".
func podSelector(workloads []*item) string {
	if len(workloads) == 0 {
		return ""
	}
	first := workloads[0]
	for _, label := range [][2]string{
		{composemeta.ProjectLabel, first.marks.Compose},
		{"app.kubernetes.io/instance", first.marks.Release},
		{"release", first.marks.Release},
	} {
		key, value := label[0], label[1]
		differs := func(it *item) bool { return it.namespace != first.namespace || factsOf(it).podLabels[key] != value }
		if value != "" && !slices.ContainsFunc(workloads, differs) {
			return key + "=" + value
		}
	}
	return ""
}
