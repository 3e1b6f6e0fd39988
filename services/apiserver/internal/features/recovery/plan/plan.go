// Package plan decides how to undo a recorded change, and how to restore a namespace from backups. It writes nothing,
// and reads only through Cluster.
package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
)

// Limits of one undo. The bytes are counted in JSON, and leave space for what the server adds to a transaction.
const (
	MaxOperations = 1000
	MaxBytes      = 6 << 20
)

// manager is the field manager of an undo's writes, until a patch returns the fields to their former managers.
const manager = "muster-undo"

// Request describes an undo.
type Request struct {
	Change Change
	// Selected reports whether the user wants an object included. That also selects its deleted contents, dependents
	// and PVCs. Nil selects everything.
	Selected func(Key) bool
	// Excluded reports whether the user wants an object omitted. It may be nil.
	Excluded func(Key) bool
	// Implicit means that the user gave no ID, and gets the latest change.
	Implicit bool
	// Partial plans as much as fits in one transaction, instead of rejecting the rest.
	Partial bool
	Now     time.Time
	// FromTrash returns the PersistentVolume that gives a new PVC the data of the deleted PVC with a UID. Otherwise it
	// returns nil, and a reason if it knows more than that the data is missing. A reason that comes with a volume is a
	// warning. FromTrash may be nil.
	FromTrash func(claim *corev1.PersistentVolumeClaim, was types.UID) (volume *corev1.PersistentVolume, reason string, err error)
	// Secrets may be nil.
	Secrets Secrets
	// SecretsOnly plans only the values of Secrets, also of those that exist again.
	SecretsOnly bool
}

// Plan is the steps of an undo or a restore.
type Plan struct {
	Steps []Step
	Notes []Note
	// Kept has a step without an action for each object that is not created because it exists.
	Kept []Step
	// Remaining counts the steps that did not fit. Planning the same undo again continues with them.
	Remaining int
}

// Rejection explains why a change cannot be undone, or a backup cannot be restored.
type Rejection string

func (r Rejection) Error() string { return string(r) }

type planner struct {
	Request
	Plan
	cluster Cluster
	err     error // the first one; later decisions are discarded

	deleted  deletedSet
	restored map[Key]*Object // by earlier steps
	implied  map[Key]bool    // the dependents and PVCs of the selected objects

	backup  *Restore // nil in an undo
	choices []choice
	intact  map[Key]bool // the existing PVCs that a restore accepts

	podsBelow   map[*Object][]*Object          // the workloads of each top owner; computed on first use
	autoscalers map[string][]*Object           // by namespace; read on first use
	bindings    map[string][]*Object           // by namespace; read on first use
	secretUsers map[string]map[string][]string // by namespace and Secret; computed on first use
	kept        map[types.UID]*corev1.Secret   // of the deleted Secrets; read on first use
	installed   map[types.NamespacedName]bool  // whether a Helm release exists again; read on first use
}

// New plans an undo. The error is a Rejection, or an error of the cluster.
func New(r Request, cluster Cluster) (Plan, error) {
	p := newPlanner(r, cluster)
	if r.SecretsOnly {
		p.collectDeleted()
		p.revertSecrets()
	} else {
		p.revertAll()
	}
	if p.err != nil {
		return Plan{}, p.err
	}
	p.fit()
	return p.Plan, p.err
}

func (p *planner) revertAll() {
	p.rejectExchange(p.Change)
	p.rejectRestore()
	p.checkCommand()
	p.resolveReplacements()
	p.requireDeletedContainers()
	p.collectDeleted()
	p.extendSelection()
	p.omitIncompleteRecords()
	p.restoreAll()
	for _, d := range p.Change.Objects {
		switch key := d.Key(); {
		case p.err != nil || d.Deletes() || derived(d.object()) || !p.wanted(d.object()):
		case p.lacksContent(d.object()):
			p.omitConfidential(d.object())
		case d.Before == nil:
			p.remove(key, d.After)
		case p.Change.Uninstall && helmRecord(d.Before):
			p.reinstateLive(d)
		case !p.isBookkeeping(d):
			p.revert(key, d)
		}
	}
	if p.err != nil {
		return
	}
	p.protectDestination()
	p.sortSteps()
	p.warnOfTools()
	p.warnOfGit()
	p.warnOfPruned()
	p.warnOfDrift()
}

func newPlanner(r Request, cluster Cluster) *planner {
	return &planner{Request: r, cluster: cluster, restored: map[Key]*Object{},
		deleted:     deletedSet{byUID: map[types.UID]*Object{}, byKey: map[Key]*Object{}},
		autoscalers: map[string][]*Object{}, bindings: map[string][]*Object{}, secretUsers: map[string]map[string][]string{},
		kept: map[types.UID]*corev1.Secret{}, installed: map[types.NamespacedName]bool{}}
}

func (p *planner) sortSteps() {
	slices.SortStableFunc(p.Steps, func(a, b Step) int {
		if a.Action == Delete || b.Action == Delete {
			return cmp.Or(cmp.Compare(a.Action, b.Action), byRank(b.Object(), a.Object()))
		}
		return byRank(a.Object(), b.Object())
	})
}

// extendSelection adds what belongs to the selected objects, so that a workload returns with its volumes.
func (p *planner) extendSelection() {
	p.implied = map[Key]bool{}
	for _, o := range p.deleted.all {
		if p.Selected != nil && (p.Selected(KeyOf(o)) || p.Selected(KeyOf(p.deleted.topOwner(o)))) {
			for _, key := range append(p.deleted.claimsWhenStarted(o), KeyOf(o)) {
				p.implied[key] = true
			}
		}
	}
}

// wanted reports whether the user's selection includes an object.
func (p *planner) wanted(o *Object) bool {
	key := KeyOf(o)
	if p.Excluded != nil && p.Excluded(key) {
		return false
	}
	return p.Selected == nil || p.Selected(key) || p.implied[key] || slices.ContainsFunc(p.Change.Objects, func(d Delta) bool {
		return d.Deletes() && contains(d.object(), key) && p.Selected(d.Key())
	})
}

// contents returns the pattern for the objects that are deleted with a Namespace or CRD.
func contents(o *Object) (Key, bool) {
	switch KeyOf(o).Kind {
	case namespaceKind:
		return Key{Namespace: o.GetName()}, true
	case crdKind:
		return Key{Kind: text(o, "spec", "names", "kind") + "." + text(o, "spec", "group")}, true
	}
	return Key{}, false
}

func contains(o *Object, key Key) bool {
	pattern, ok := contents(o)
	return ok && (pattern == Key{Namespace: key.Namespace} || pattern == Key{Kind: key.Kind})
}

// byRank orders objects for creation. Objects follow what they refer to. A LimitRange follows the pods and PVCs
// that may predate it, and precedes the workloads whose new pods need its defaults. Quotas and admission
// rules come last, so that they cannot reject what existed alongside them. Custom resources count as workloads, or an
// operator could create an empty PVC between the transactions of a partial undo. The record of an application follows
// the objects that it lists, and the runner of a Git source follows what it would create.
func byRank(a, b *Object) int {
	rank := func(o *Object) int {
		switch kind := KeyOf(o).Kind; {
		case kind == namespaceKind, kind == crdKind:
			return 0
		case kind == claimKind, o.GetKind() == "RoleBinding", o.GetKind() == "ClusterRoleBinding":
			return 2
		case kind == podKind:
			return 3
		case kind == "LimitRange":
			return 4
		case isRecord(o):
			return 6
		case field(o, "spec", "scaleTargetRef") != nil, isRunner(o):
			return 7
		case podSpecPath(kind) != nil, custom(o):
			return 5
		case kind == "ResourceQuota", o.GroupVersionKind().Group == "admissionregistration.k8s.io":
			return 8
		}
		return 1
	}
	return cmp.Compare(rank(a), rank(b))
}

// fit limits the plan to one transaction.
func (p *planner) fit() {
	operations, bytes, fitting := 0, 0, 0
	for _, s := range p.Steps {
		operations += len(s.Patches)
		if s.Action != Update {
			operations++
		}
		encoded, _ := json.Marshal(s.written()) // It was decoded from JSON.
		bytes += len(encoded)
		if fitting == 0 || (operations <= MaxOperations && bytes <= MaxBytes) {
			fitting++
		}
	}
	p.Remaining, p.Steps = len(p.Steps)-fitting, p.Steps[:fitting]
	if p.Remaining > 0 && !p.Partial {
		p.reject("the undo of %d objects needs %d operations and %.1f MiB, and one transaction is limited to %d operations and %d MiB: "+
			"undo it in parts with --partial, or select objects with --only", fitting+p.Remaining, operations, float64(bytes)/(1<<20), MaxOperations, MaxBytes>>20)
	}
}

// written returns what determines the size of a step.
func (s Step) written() any {
	if s.Action == Update && KeyOf(s.After).Kind == secretKind {
		return s.Patches
	}
	return cmp.Or(s.WithValues, s.After)
}

// warnOfTools warns once for each deployment tool that will not know of the undo.
func (p *planner) warnOfTools() {
	reinstated := map[types.NamespacedName]bool{}
	for _, s := range p.Steps {
		if s.Action != Delete && helmRecord(s.After) {
			reinstated[releaseOf(s.After)] = true
		}
	}
	warned := map[string]bool{}
	for _, s := range p.Steps {
		o, message := s.Object(), ""
		labels, annotations := o.GetLabels(), o.GetAnnotations()
		if name := cmp.Or(labels["kustomize.toolkit.fluxcd.io/name"], labels["helm.toolkit.fluxcd.io/name"]); name != "" {
			message = fmt.Sprintf("Flux (%s) manages this object, and may revert the undo. Change its source too.", name)
		} else if cmp.Or(annotations["argocd.argoproj.io/tracking-id"], labels["argocd.argoproj.io/instance"]) != "" {
			message = "Argo CD manages this object, and may revert the undo. Change its source too."
		} else if name := annotations[helmNameAnnotation]; name != "" && !reinstated[releaseOf(o)] {
			message = fmt.Sprintf("The Helm release %s manages this object. Helm does not know of the undo, and its next upgrade may revert it.", name)
		}
		if message != "" && !warned[message] {
			warned[message] = true
			p.warn(KeyOf(o), "%s", message)
		}
	}
}

// get returns an object as it is after the steps so far, or nil.
func (p *planner) get(key Key, version string) *Object {
	if o := p.restored[key]; o != nil || p.err != nil {
		return o
	}
	o, err := p.cluster.Get(key, version)
	p.err = err
	return o
}

// peek is get for a built-in object that the undo does not change. It returns nil if the caller may not read it.
func (p *planner) peek(key Key) *Object {
	if p.err != nil {
		return nil
	}
	o := p.get(key, "v1")
	if apierrors.IsForbidden(p.err) {
		p.err = nil
	}
	return o
}

// later calls visit for the objects of the later changes that match, newest first, until it returns false.
func (p *planner) later(q Query, visit func(Change, Delta) bool) {
	if p.err != nil {
		return
	}
	for c, err := range p.cluster.Later(q) {
		p.err = cmp.Or(p.err, err)
		if p.err != nil {
			return
		}
		for _, d := range c.Objects {
			if !visit(c, d) {
				return
			}
		}
	}
}

func (p *planner) reject(format string, args ...any) {
	if p.err == nil {
		p.err = Rejection(fmt.Sprintf(format, args...))
	}
}

func (p *planner) warn(key Key, format string, args ...any) {
	p.Notes = append(p.Notes, Note{Key: key, Message: fmt.Sprintf(format, args...)})
}

func (p *planner) missing(key Key, format string, args ...any) {
	p.Notes = append(p.Notes, Note{Missing: true, Key: key, Message: fmt.Sprintf(format, args...)})
}

// skip omits an object that is unsafe to create, and offers its manifest instead.
func (p *planner) skip(o *Object, format string, args ...any) {
	p.missing(KeyOf(o), format, args...)
	p.lastNote().Skipped = o
}

func (p *planner) lastNote() *Note { return &p.Notes[len(p.Notes)-1] }
