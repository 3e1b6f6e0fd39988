package points

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/appdata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The kinds of targets that are not workloads.
const (
	applicationKind = "application"
	namespaceKind   = "namespace"
	claimKind       = "pvc"
)

func targetKinds() []string {
	return []string{applicationKind, namespaceKind, claimKind, "deployment", "statefulset", "daemonset", "cronjob"}
}

// past is what is known of one namespace name, now and earlier.
type past struct {
	view      state.View
	namespace string
	// lacksTrash is that of the listing.
	lacksTrash bool
	// points and deletions are ordered newest first.
	points    []point
	deletions []*undov1.Deletion
	workloads []appdata.Workload
	// claims are the present PVCs, without the copies of restores.
	claims []*claim
}

func (p *past) observe() {
	p.workloads = appdata.Workloads(p.view, p.namespace)
	for c := range stored.List[claim](p.view, claims, p.namespace) {
		if c.Annotations[annotationCopyOf] == "" {
			p.claims = append(p.claims, c)
		}
	}
}

// applications returns the names of all applications that the namespace has or had.
func (p *past) applications() []string {
	names := map[string]bool{}
	for _, w := range p.workloads {
		names[w.Application] = true
	}
	for _, c := range p.claims {
		names[appdata.NameOf(c)] = true
	}
	for _, point := range p.points {
		names[point.application] = true
	}
	for _, d := range p.deletions {
		for _, name := range d.GetApplications() {
			names[name] = true
		}
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}

// subject is a target with its PVCs.
type subject struct {
	*past
	target *recoveryv1.Target
	// members has the names of the PVCs that the target has or had.
	members map[string]bool
	exists  bool
	// id and record are set for an application with a record.
	id     application.ID
	record application.Record
}

func (p *past) subject(kind, name string) *subject {
	s := &subject{past: p, target: &recoveryv1.Target{Namespace: p.namespace, Kind: kind, Name: name}, members: map[string]bool{}}
	workloads := slices.DeleteFunc(slices.Clone(p.workloads), func(w appdata.Workload) bool { return !s.selects(w.Name, w.Application) })
	s.exists = len(workloads) > 0
	if kind == claimKind {
		s.exists = claimOf(p.view, p.namespace, name) != nil
	}
	add := func(claim, application string) {
		isUsed := slices.ContainsFunc(workloads, func(w appdata.Workload) bool { return w.Uses(claim) })
		if isUsed || s.selects(claimKind+"/"+claim, application) {
			s.members[claim] = true
		}
	}
	for _, c := range p.claims {
		add(c.Name, appdata.NameOf(c))
	}
	for _, point := range p.points {
		add(point.GetClaim(), point.application)
	}
	for _, d := range p.deletions {
		if s.isOnlySubjectOf(d) {
			for _, claim := range d.GetClaims() {
				s.members[claim] = true
			}
		}
	}
	s.readRecord()
	return s
}

// selects reports whether the target includes an object, given as KIND/NAME, of an application.
func (s *subject) selects(object, application string) bool {
	switch kind, name := s.target.GetKind(), s.target.GetName(); kind {
	case namespaceKind:
		return true
	case applicationKind:
		return application == name
	default:
		return object == kind+"/"+name
	}
}

// isOnlySubjectOf reports whether all PVCs of a deletion belong to the target.
func (s *subject) isOnlySubjectOf(d *undov1.Deletion) bool {
	if s.target.GetKind() == applicationKind {
		return !d.GetNamespaceDeleted() && slices.Equal(d.GetApplications(), []string{s.target.GetName()})
	}
	return len(d.GetWorkloads()) == 1 && s.selects(d.GetWorkloads()[0], "")
}

// isDeletedBy reports whether a command has deleted objects of the target that the trash does not bring back.
func (s *subject) isDeletedBy(d *undov1.Deletion) bool {
	switch name := s.target.GetName(); s.target.GetKind() {
	case applicationKind:
		return len(d.GetWorkloads()) > 0 && slices.Contains(d.GetApplications(), name)
	case claimKind:
		return !s.exists && slices.Contains(d.GetClaims(), name) && retainedVolume(s.view, s.namespace, name) != ""
	}
	return slices.ContainsFunc(d.GetWorkloads(), func(w string) bool { return s.selects(w, "") })
}

// retainedVolume returns the PersistentVolume that still has the data of a deleted PVC, or "".
func retainedVolume(view state.View, namespace, name string) string {
	for pv := range stored.List[corev1.PersistentVolume](view, volumes, "") {
		was := pv.Spec.ClaimRef
		isRetained := pv.Status.Phase == corev1.VolumeReleased && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain
		if isRetained && was != nil && was.Namespace == namespace && was.Name == name {
			return pv.Name
		}
	}
	return ""
}

func (s *subject) readRecord() {
	if s.target.GetKind() != applicationKind {
		return
	}
	for _, kind := range []application.Kind{application.Manifests, application.Compose} {
		id := application.ID{Namespace: s.namespace, Kind: kind, Name: s.target.GetName()}
		if configMap := stored.Get[corev1.ConfigMap](s.view, "configmaps", s.namespace, id.RecordName()); configMap != nil {
			s.id = id
			s.record, _ = application.Of(configMap) // A damaged record has no revisions.
		}
	}
}

// unrestored returns the target's present PVCs with data that a moment lacks.
func (s *subject) unrestored(m *recoveryv1.Moment) (names []string) {
	for _, c := range s.claims {
		isRestored := slices.ContainsFunc(m.GetPoints(), func(p *recoveryv1.Point) bool { return p.GetClaim() == c.Name })
		if s.members[c.Name] && !isRestored && c.Spec.VolumeName != "" {
			names = append(names, c.Name)
		}
	}
	return names
}

func (s *subject) String() string {
	if s.target.GetKind() == claimKind {
		return "PVC " + s.target.GetName()
	}
	return s.target.GetKind() + " " + s.target.GetName()
}
