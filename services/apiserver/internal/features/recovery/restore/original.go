package restore

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// copiesNamespace reports whether the call restores a whole namespace under another name.
func (n *namespace) copiesNamespace() bool {
	return n.into != n.saved.Namespace && n.saved.Claim == ""
}

// protectOriginal records the original's host paths and NFS exports on the Namespace of a copy, before any workload is
// created. It changes the plan's step for a new Namespace, and patches a Namespace that exists.
func (n *namespace) protectOriginal(ctx context.Context, p *plan.Plan) error {
	view := n.replica.Store().View()
	isCopy := n.into != n.saved.Namespace || n.savedIsCopy()
	if !isCopy {
		return nil
	}
	key := plan.Key{Kind: "Namespace", Name: n.into}
	paths := n.originalPaths(view)
	for _, step := range p.Steps {
		if plan.KeyOf(step.Object()) == key {
			setOriginalPaths(step.After, fitPaths(p, key, paths))
			return nil
		}
	}
	live := stored.Get[corev1.Namespace](view, "namespaces", "", n.into)
	if live == nil || !n.bringsOtherWorkloads(live) {
		return nil
	}
	recorded := hostpaths.OriginalPaths(live)
	inUse := hostpaths.OwnedBy(view, n.into)
	var added []hostpaths.OwnedPath
	for _, path := range paths {
		// Protecting such a path would keep the namespace's own pods from being replaced.
		shared := slices.ContainsFunc(inUse, func(own hostpaths.OwnedPath) bool { return path.ReachedBy(own.Location()) })
		if shared {
			message := fmt.Sprintf("Its workloads already use %s of namespace %s, so pods that write there are not rejected.", path, path.Namespace)
			p.Notes = append(p.Notes, plan.Note{Key: key, Message: message})
		} else if !slices.Contains(recorded, path) {
			added = append(added, path)
		}
	}
	if len(added) == 0 || n.dryRun {
		return nil
	}
	return n.patchOriginalPaths(ctx, view, live, fitPaths(p, key, append(recorded, added...)))
}

// savedIsCopy reports whether the namespace in the backup is itself a restored copy.
func (n *namespace) savedIsCopy() bool {
	base := n.saved.Base()
	return base >= 0 && len(hostpaths.OriginalPaths(n.saved.Backups[base].Namespace)) > 0
}

// bringsOtherWorkloads reports whether the backup is of another namespace than the live one, even if their names are equal.
func (n *namespace) bringsOtherWorkloads(live *corev1.Namespace) bool {
	saved := n.saved.Backups[n.saved.Base()].Namespace
	return n.saved.Claim == "" && (n.into != n.saved.Namespace || saved.GetUID() != live.UID)
}

// fitPaths returns the paths that the annotation can hold, and reports the others.
func fitPaths(p *plan.Plan, namespace plan.Key, paths []hostpaths.OwnedPath) []hostpaths.OwnedPath {
	kept := hostpaths.FitOriginalPaths(paths)
	if len(kept) < len(paths) {
		message := fmt.Sprintf("The original has too many paths. Pods that write to %d of them, such as %s, are not rejected.",
			len(paths)-len(kept), paths[len(kept)])
		p.Notes = append(p.Notes, plan.Note{Key: namespace, Message: message})
	}
	return kept
}

// originalPaths returns the paths that the original could write to in the backup, and those that it can write to now.
// If the original is itself a copy, the paths of its own original are included.
func (n *namespace) originalPaths(view state.View) []hostpaths.OwnedPath {
	base := n.saved.Backups[n.saved.Base()]
	all := hostpaths.OriginalPaths(base.Namespace)
	if n.copiesNamespace() {
		all = slices.Concat(all, n.owned[base.Name], hostpaths.OwnedBy(view, n.saved.Namespace))
	}
	var paths []hostpaths.OwnedPath
	for _, path := range all {
		// A copy may be restored back into its original's namespace.
		if path.Namespace != n.into && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

func setOriginalPaths(namespace *plan.Object, paths []hostpaths.OwnedPath) {
	annotations := namespace.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	delete(annotations, hostpaths.AnnotationOriginal)
	if len(paths) > 0 {
		annotations[hostpaths.AnnotationOriginal] = hostpaths.EncodeOriginalPaths(paths)
	}
	namespace.SetAnnotations(annotations)
}

func (n *namespace) patchOriginalPaths(ctx context.Context, view state.View, live *corev1.Namespace, paths []hostpaths.OwnedPath) error {
	metadata := fields{
		"resourceVersion": stored.Revision(view, "namespaces", live),
		"annotations":     fields{hostpaths.AnnotationOriginal: hostpaths.EncodeOriginalPaths(paths)},
	}
	change := n.patch(live, metadata, nil)
	done := n.audit(ctx, "patch", change.Target, live.Name)
	_, err := n.objects.Patch(ctx, change.Target, *change.Patch, false)
	done(err)
	if err != nil {
		return status.Errorf(codes.FailedPrecondition, "nothing was changed: record the original's host paths on namespace %s: %v", live.Name, err)
	}
	return nil
}
