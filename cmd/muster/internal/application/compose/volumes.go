package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// The values of --docker-volumes.
const (
	ImportVolumes = "import"
	IgnoreVolumes = "ignore"
)

const (
	claimKind = "PersistentVolumeClaim"
	// unfilledAnnotation marks a PVC from before its first copy until after it. An interrupted copy leaves the PVC
	// bound and empty, like one that a pod has used.
	unfilledAnnotation = "muster-compose/unfilled"
)

// volumes returns the volumes of the selected services.
func (d *deployment) volumes() []translate.Volume {
	return slices.DeleteFunc(slices.Clone(d.plan.Volumes), func(v translate.Volume) bool {
		return !slices.ContainsFunc(d.units, func(u *unit) bool { return u.hasAny(v.Services) })
	})
}

func claimIn(s watched.Snapshot, name string) *corev1.PersistentVolumeClaim {
	claim, _ := s[watched.Key{Kind: claimKind, Name: name}].(*corev1.PersistentVolumeClaim)
	return claim
}

// hasData reports whether a PVC exists, and has data or waits for a restore.
func hasData(claim *corev1.PersistentVolumeClaim) bool {
	if claim == nil || claim.Annotations[unfilledAnnotation] != "" {
		return false
	}
	return claim.Spec.VolumeName != "" || claim.Spec.DataSourceRef != nil || volumebinding.Restores(claim)
}

// wasImported reports whether `muster volume import` has created an unlabelled PVC, which the project then adopts.
func wasImported(claim sdk.Object) bool {
	byImport := func(e metav1.ManagedFieldsEntry) bool { return e.Manager == "muster-volume-import" }
	return claim.GetLabels()[translate.LabelManagedBy] == "" && slices.ContainsFunc(claim.GetManagedFields(), byImport)
}

// planVolumes finds the data for the PVCs that have none. It fails if a service would start without data that the user has.
func (d *deployment) planVolumes(ctx context.Context) error {
	d.fills = map[string]*fill{}
	var local map[string]builder.Tool
	var undecided []error
	errs := []error{d.planDirectories(ctx), d.checkEarlierImports(ctx)}
	for _, v := range d.volumes() {
		claim := claimIn(d.before, v.Claim)
		if hasData(claim) || v.Upload != "" {
			continue
		}
		if local == nil && v.DockerName != "" && d.DockerVolumes != IgnoreVolumes {
			var err error
			local, err = d.Local.Volumes(ctx)
			if err != nil && d.DockerVolumes == ImportVolumes {
				return err
			}
			if err != nil {
				d.Report.Warnf("new volumes start empty, and it is unknown whether Docker has their data: %v", err)
			}
		}
		f := &fill{tool: local[v.DockerName], volume: v.DockerName}
		isMissingExternal := v.External && claim == nil
		switch {
		case f.tool != "" && d.DockerVolumes == "":
			undecided = append(undecided, fmt.Errorf("volume %s would start empty, but %s exists", v.Claim, f))
		case f.tool != "" && d.DryRun:
			d.fills[v.Claim] = f
		case f.tool != "":
			if err := f.measure(ctx); err != nil {
				errs = append(errs, fmt.Errorf("read %s: %w", f, err))
			} else if f.files > 0 || isMissingExternal {
				d.fills[v.Claim] = f
			}
		case claim != nil && claim.Annotations[unfilledAnnotation] != "" && d.Local == nil && v.DockerName != "":
			errs = append(errs, fmt.Errorf("the import into volume %s was interrupted: repeat `muster compose up` where Docker has the data", v.Claim))
		case claim != nil && claim.Annotations[unfilledAnnotation] != "" && d.DockerVolumes != IgnoreVolumes:
			undecided = append(undecided,
				fmt.Errorf("the first copy into volume %s was interrupted, and its source is not on this machine", v.Claim))
		case isMissingExternal:
			errs = append(errs, fmt.Errorf("external volume %s does not exist in namespace %s: create the PVC, for example with "+
				"`muster volume import %[1]s DIRECTORY -n %[2]s --size 10Gi`, or remove external: true", v.Claim, d.Namespace))
		}
	}
	d.warnOfAnonymous(ctx)
	if len(undecided) > 0 {
		errs = append(errs, undecided...)
		errs = append(errs, fmt.Errorf("to copy the data, stop the containers that use it, and run:\n"+
			"  %s --docker-volumes %s\n"+
			"to start empty on purpose, run:\n  %[1]s --docker-volumes %[3]s", d.Command, ImportVolumes, IgnoreVolumes))
	} else if d.DockerVolumes == ImportVolumes {
		d.warnOfUnimported(local)
	}
	return errors.Join(errs...)
}

// checkEarlierImports rejects an import that would start a service on older data than Docker has, as after a rollback to
// Docker. It does not stop the update of a deployed service.
func (d *deployment) checkEarlierImports(ctx context.Context) error {
	if d.DockerVolumes != ImportVolumes || d.IgnoreLocalChanges {
		return nil
	}
	unused := slices.DeleteFunc(d.volumes(), func(v translate.Volume) bool {
		_, user := usersOf(withoutUnstarted(d.before), v.Claim, nil)
		return v.DockerName == "" || user != "" || !hasData(claimIn(d.before, v.Claim))
	})
	if len(unused) == 0 {
		return nil
	}
	local, err := d.Local.Volumes(ctx)
	if err != nil {
		d.Report.Warnf("it is unknown whether Docker has newer data than the volumes: %v", err)
	}
	var errs []error
	for _, v := range unused {
		f := &fill{tool: local[v.DockerName], volume: v.DockerName}
		if f.tool == "" {
			continue
		}
		if err := f.measure(ctx); err != nil {
			errs = append(errs, fmt.Errorf("read %s: %w", f, err))
		} else if f.files > 0 && f.differsFrom(claimIn(d.before, v.Claim)) {
			errs = append(errs, d.outdatedCopy(f, v.Claim))
		}
	}
	return errors.Join(errs...)
}

// warnOfAnonymous reports Docker's data that no import copies, until the project is deployed. An anonymous volume can
// hide the part of a named volume where a database has its files.
func (d *deployment) warnOfAnonymous(ctx context.Context) {
	if d.DockerVolumes == IgnoreVolumes || len(d.deployed(withoutUnstarted(d.before))) > 0 {
		return
	}
	for _, v := range d.Local.AnonymousVolumes(ctx, d.Project) {
		d.Report.Warnf("container %s keeps %s in an anonymous volume, which is not copied: to keep its data, mount a named volume at that path, "+
			"and run `%s cp --archive %[1]s:%[2]s/. - | muster volume import VOLUME - -n %[4]s`", v.Container, v.Path, v.Tool, d.Namespace)
	}
}

func (d *deployment) warnOfUnimported(local map[string]builder.Tool) {
	for _, v := range d.volumes() {
		switch {
		case v.DockerName == "":
		case hasData(claimIn(d.before, v.Claim)):
			d.Report.Warnf("volume %s is already in use, so nothing is imported: `muster volume import --overwrite` replaces its data", v.Claim)
		case local[v.DockerName] == "":
			d.Report.Warnf("volume %s starts empty, because Docker has no volume %s", v.Claim, v.DockerName)
		}
	}
}

// completeClaim gives a PVC's manifest its annotations, and a size for the data that it has or will get.
func (d *deployment) completeClaim(m manifest) {
	name := m.key().Name
	size := volumebinding.Size(m.typed.(*corev1.PersistentVolumeClaim).Spec.Resources.Requests)
	digest := d.digests[name]
	if live := claimIn(d.before, name); live != nil {
		size = max(size, volumebinding.Size(live.Spec.Resources.Requests))
		digest = cmp.Or(digest, live.Annotations[digestAnnotation])
	}
	m.annotate(digestAnnotation, digest)
	m.annotate(unfilledAnnotation, "")
	if f := d.fills[name]; f != nil {
		size = f.claimSize(size)
		if !f.copied {
			m.annotate(unfilledAnnotation, "true")
			m.annotate(digestAnnotation, "")
		}
	}
	request := resource.NewQuantity(size, resource.BinarySI).String()
	_ = unstructured.SetNestedField(m.fields.Object, request, "spec", "resources", "requests", "storage") // The spec has been decoded.
}

// releaseExternal removes the project's labels from the PVCs that have become external, so that `down` keeps them.
func (d *deployment) releaseExternal() (steps []step) {
	for _, v := range d.plan.Volumes {
		claim := claimIn(d.before, v.Claim)
		if v.External && claim != nil && d.owns(claim) {
			removed := map[string]any{translate.LabelManagedBy: nil, translate.LabelProject: nil}
			steps = append(steps, d.patchClaim(v.Claim, "labels", removed))
		}
	}
	return steps
}

func (d *deployment) patchClaim(name, field string, values map[string]any) step {
	op := sdk.PatchOp[*corev1.PersistentVolumeClaim](d.Namespace, name, "", types.MergePatchType, metadataPatch(field, values))
	return step{subject: watched.Key{Kind: claimKind, Name: name}.String(), ops: []sdk.Operation{op}}
}

// requestVolume asks for an unbound PVC's local volume on the node with a hostname label.
func (d *deployment) requestVolume(claim, host string) step {
	return d.patchClaim(claim, "annotations", map[string]any{localvolume.AnnotationProvisionOn: host})
}

// metadataPatch returns a merge patch for an object's labels or annotations. A nil value removes its key.
func metadataPatch(field string, values map[string]any) []byte {
	return []byte(toJSON(map[string]any{"metadata": map[string]any{field: values}}))
}

// fillVolumes copies the data, one group of volumes that must share a node at a time.
func (d *deployment) fillVolumes(ctx context.Context) error {
	groups := map[string][]translate.Volume{}
	for _, v := range d.volumes() {
		groups[v.Group] = append(groups[v.Group], v)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if err := d.fillGroup(ctx, groups[name]); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) fillGroup(ctx context.Context, group []translate.Volume) error {
	unbound := func(s watched.Snapshot, v translate.Volume) bool {
		claim := claimIn(s, v.Claim)
		return claim == nil || claim.Spec.VolumeName == ""
	}
	if !slices.ContainsFunc(group, func(v translate.Volume) bool { return !hasData(claimIn(d.before, v.Claim)) }) {
		return nil
	}
	node, err := d.chooseNode(ctx, group)
	if err != nil {
		return err
	}
	var requests, updates []step
	for _, v := range group {
		if f := d.fills[v.Claim]; f != nil {
			target := v.Claim
			if node != "" {
				target += " on node " + node
			}
			node, err = d.copy(ctx, f, v.Claim, node)
			if err != nil {
				return fmt.Errorf("copy %s into volume %s: %w", f, target, err)
			}
			if m, planned := d.manifests[watched.Key{Kind: claimKind, Name: v.Claim}]; planned {
				d.completeClaim(m)
				updates = append(updates, m.step())
			}
		}
	}
	// The first pod could take an empty volume to another node than the data.
	var empty []translate.Volume
	for _, v := range group {
		staysEmpty := d.fills[v.Claim] == nil && unbound(d.before, v) && !hasData(claimIn(d.before, v.Claim))
		if node != "" && staysEmpty && d.isLocal(v.Claim) {
			empty = append(empty, v)
			requests = append(requests, d.requestVolume(v.Claim, access.HostLabel(node)))
		}
	}
	if err := d.commit(ctx, append(requests, updates...)); err != nil {
		return err
	}
	// If a PVC stays unbound, its pod reports why.
	_, err = d.view.Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool {
		return !slices.ContainsFunc(empty, func(v translate.Volume) bool { return unbound(s, v) })
	})
	return err
}

// isLocal reports whether a planned PVC leaves the choice of its volume to the default StorageClass, or names the local one.
func (d *deployment) isLocal(claim string) bool {
	planned, ok := d.manifests[watched.Key{Kind: claimKind, Name: claim}].typed.(*corev1.PersistentVolumeClaim)
	return ok && (planned.Spec.StorageClassName == nil || *planned.Spec.StorageClassName == volumebinding.LocalClass)
}
