package data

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

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// The values of --docker-volumes.
const (
	ImportVolumes = "import"
	IgnoreVolumes = "ignore"
)

// WasImported reports whether `muster volume import` has created an unlabelled PVC, which the project then adopts.
func WasImported(claim sdk.Object) bool {
	byImport := func(e metav1.ManagedFieldsEntry) bool { return e.Manager == "muster-volume-import" }
	return claim.GetLabels()[translate.LabelManagedBy] == "" && slices.ContainsFunc(claim.GetManagedFields(), byImport)
}

// PlanVolumes finds the data for the PVCs that have none. It fails if a service would start without data that the user has.
func (p *Planner) PlanVolumes(ctx context.Context) error {
	p.fills = map[string]*fill{}
	var local map[string]builder.Tool
	var undecided []error
	errs := []error{p.planDirectories(ctx), p.checkEarlierImports(ctx)}
	for _, v := range p.Volumes() {
		claim := update.ClaimIn(p.Before, v.Claim)
		if update.HasData(claim) || v.Upload != "" {
			continue
		}
		if local == nil && v.DockerName != "" && p.DockerVolumes != IgnoreVolumes {
			var err error
			local, err = p.Local.Volumes(ctx)
			if err != nil && p.DockerVolumes == ImportVolumes {
				return err
			}
			if err != nil {
				p.Report.Warnf("new volumes start empty, and it is unknown whether Docker has their data: %v", err)
			}
		}
		f := &fill{tool: local[v.DockerName], volume: v.DockerName}
		isMissingExternal := v.External && claim == nil
		switch {
		case f.tool != "" && p.DockerVolumes == "":
			undecided = append(undecided, fmt.Errorf("volume %s would start empty, but %s exists", v.Claim, f))
		case f.tool != "" && p.DryRun:
			p.fills[v.Claim] = f
		case f.tool != "":
			if err := f.measure(ctx); err != nil {
				errs = append(errs, fmt.Errorf("read %s: %w", f, err))
			} else if f.files > 0 || isMissingExternal {
				p.fills[v.Claim] = f
			}
		case claim != nil && claim.Annotations[update.UnfilledAnnotation] != "" && p.Local == nil && v.DockerName != "":
			errs = append(errs, fmt.Errorf("the import into volume %s was interrupted: repeat `muster compose up` where Docker has the data", v.Claim))
		case claim != nil && claim.Annotations[update.UnfilledAnnotation] != "" && p.DockerVolumes != IgnoreVolumes:
			undecided = append(undecided,
				fmt.Errorf("the first copy into volume %s was interrupted, and its source is not on this machine", v.Claim))
		case isMissingExternal:
			errs = append(errs, fmt.Errorf("external volume %s does not exist in namespace %s: create the PVC, for example with "+
				"`muster volume import %[1]s DIRECTORY -n %[2]s --size 10Gi`, or remove external: true", v.Claim, p.Namespace))
		}
	}
	p.warnOfAnonymous(ctx)
	if len(undecided) > 0 {
		errs = append(errs, undecided...)
		errs = append(errs, fmt.Errorf("to copy the data, stop the containers that use it, and run:\n"+
			"  %s --docker-volumes %s\n"+
			"to start empty on purpose, run:\n  %[1]s --docker-volumes %[3]s", p.Command, ImportVolumes, IgnoreVolumes))
	} else if p.DockerVolumes == ImportVolumes {
		p.warnOfUnimported(local)
	}
	return errors.Join(errs...)
}

// checkEarlierImports rejects an import that would start a service on older data than Docker has, as after a rollback to
// Docker. It does not stop the update of a deployed service.
func (p *Planner) checkEarlierImports(ctx context.Context) error {
	if !p.needsAllFiles() {
		return nil
	}
	unused := slices.DeleteFunc(p.Volumes(), func(v translate.Volume) bool {
		_, user := unit.UsersOf(unit.WithoutUnstarted(p.Before), v.Claim, nil)
		return v.DockerName == "" || user != "" || !update.HasData(update.ClaimIn(p.Before, v.Claim))
	})
	if len(unused) == 0 {
		return nil
	}
	local, err := p.Local.Volumes(ctx)
	if err != nil {
		p.Report.Warnf("it is unknown whether Docker has newer data than the volumes: %v", err)
	}
	var errs []error
	for _, v := range unused {
		f := &fill{tool: local[v.DockerName], volume: v.DockerName}
		if f.tool == "" {
			continue
		}
		if err := f.measure(ctx); err != nil {
			errs = append(errs, fmt.Errorf("read %s: %w", f, err))
		} else if f.files > 0 && f.differsFrom(update.ClaimIn(p.Before, v.Claim)) {
			errs = append(errs, p.outdatedCopy(f, v.Claim))
		}
	}
	return errors.Join(errs...)
}

// warnOfAnonymous reports Docker's data that no import copies, until the project is deployed. An anonymous volume can
// hide the part of a named volume where a database has its files.
func (p *Planner) warnOfAnonymous(ctx context.Context) {
	if p.DockerVolumes == IgnoreVolumes || len(p.Deployed(unit.WithoutUnstarted(p.Before))) > 0 {
		return
	}
	for _, v := range p.Local.AnonymousVolumes(ctx, p.Project) {
		p.Report.Warnf("container %s keeps %s in an anonymous volume, which is not copied: to keep its data, mount a named volume at that path, "+
			"and run `%s cp --archive %[1]s:%[2]s/. - | muster volume import VOLUME - -n %[4]s`", v.Container, v.Path, v.Tool, p.Namespace)
	}
}

func (p *Planner) warnOfUnimported(local map[string]builder.Tool) {
	for _, v := range p.Volumes() {
		switch {
		case v.DockerName == "":
		case update.HasData(update.ClaimIn(p.Before, v.Claim)):
			p.Report.Warnf("volume %s is already in use, so nothing is imported: `muster volume import --overwrite` replaces its data", v.Claim)
		case local[v.DockerName] == "":
			p.Report.Warnf("volume %s starts empty, because Docker has no volume %s", v.Claim, v.DockerName)
		}
	}
}

// CompleteClaim gives a PVC's manifest its annotations, and a size for the data that it has or will get.
func (p *Planner) CompleteClaim(m txn.Manifest) {
	name := m.Key().Name
	size := volumebinding.Size(m.Typed.(*corev1.PersistentVolumeClaim).Spec.Resources.Requests)
	digest := p.digests[name]
	if live := update.ClaimIn(p.Before, name); live != nil {
		size = max(size, volumebinding.Size(live.Spec.Resources.Requests))
		digest = cmp.Or(digest, live.Annotations[digestAnnotation])
	}
	m.Annotate(digestAnnotation, digest)
	m.Annotate(update.UnfilledAnnotation, "")
	if f := p.fills[name]; f != nil {
		size = f.claimSize(size)
		if !f.copied {
			m.Annotate(update.UnfilledAnnotation, "true")
			m.Annotate(digestAnnotation, "")
		}
	}
	request := resource.NewQuantity(size, resource.BinarySI).String()
	_ = unstructured.SetNestedField(m.Fields.Object, request, "spec", "resources", "requests", "storage") // The spec has been decoded.
}

// ReleaseExternal removes the project's labels from the PVCs that have become external, so that `down` keeps them.
func (p *Planner) ReleaseExternal() (steps []txn.Step) {
	for _, v := range p.Plan.Volumes {
		claim := update.ClaimIn(p.Before, v.Claim)
		if v.External && claim != nil && p.Owns(claim) {
			removed := map[string]any{translate.LabelManagedBy: nil, translate.LabelProject: nil}
			steps = append(steps, p.PatchClaim(v.Claim, "labels", removed))
		}
	}
	return steps
}

// FillVolumes copies the data, one group of volumes that must share a node at a time, and then the local changes.
func (p *Planner) FillVolumes(ctx context.Context) error {
	groups := map[string][]translate.Volume{}
	for _, v := range p.Volumes() {
		groups[v.Group] = append(groups[v.Group], v)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if err := p.fillGroup(ctx, groups[name]); err != nil {
			return err
		}
	}
	for _, claim := range slices.Sorted(maps.Keys(p.fills)) {
		if f := p.fills[claim]; f.list != nil && f.copied {
			p.changed = append(p.changed, f.list)
		}
	}
	return p.copyChanges(ctx)
}

func (p *Planner) fillGroup(ctx context.Context, group []translate.Volume) error {
	unbound := func(s watched.Snapshot, v translate.Volume) bool {
		claim := update.ClaimIn(s, v.Claim)
		return claim == nil || claim.Spec.VolumeName == ""
	}
	if !slices.ContainsFunc(group, func(v translate.Volume) bool { return !update.HasData(update.ClaimIn(p.Before, v.Claim)) }) {
		return nil
	}
	node, err := p.chooseNode(ctx, group)
	if err != nil {
		return err
	}
	var requests, updates []txn.Step
	for _, v := range group {
		if f := p.fills[v.Claim]; f != nil {
			target := v.Claim
			if node != "" {
				target += " on node " + node
			}
			node, err = p.copy(ctx, f, v.Claim, node)
			if err != nil {
				return fmt.Errorf("copy %s into volume %s: %w", f, target, err)
			}
			if m, planned := p.Manifests[watched.Key{Kind: update.ClaimKind, Name: v.Claim}]; planned {
				p.CompleteClaim(m)
				updates = append(updates, m.Step())
			}
		}
	}
	// The first pod could take an empty volume to another node than the data.
	var empty []translate.Volume
	for _, v := range group {
		staysEmpty := p.fills[v.Claim] == nil && unbound(p.Before, v) && !update.HasData(update.ClaimIn(p.Before, v.Claim))
		if node != "" && staysEmpty && p.isLocal(v.Claim) {
			empty = append(empty, v)
			requests = append(requests, p.RequestVolume(v.Claim, access.HostLabel(node)))
		}
	}
	if err := p.Commit(ctx, append(requests, updates...)); err != nil {
		return err
	}
	// If a PVC stays unbound, its pod reports why.
	_, err = p.View.Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool {
		return !slices.ContainsFunc(empty, func(v translate.Volume) bool { return unbound(s, v) })
	})
	return err
}

// isLocal reports whether a planned PVC leaves the choice of its volume to the default StorageClass, or names the local one.
func (p *Planner) isLocal(claim string) bool {
	planned, ok := p.Manifests[watched.Key{Kind: update.ClaimKind, Name: claim}].Typed.(*corev1.PersistentVolumeClaim)
	return ok && (planned.Spec.StorageClassName == nil || *planned.Spec.StorageClassName == volumebinding.LocalClass)
}

// WarnOfUnimportedImageVolumes reports the data that an import of a named volume omits.
func (p *Planner) WarnOfUnimportedImageVolumes(knownVolumes func(service string) []string) {
	for _, u := range p.Units {
		spec := &workload.Template(u.Workload).Spec
		for _, svc := range u.Services {
			for _, path := range knownVolumes(svc.Name) {
				place, _ := imagevolume.Locate(spec, workload.Container(spec, svc.Container), path)
				f := p.fills[place.Name]
				if f != nil && f.tool != "" && place.Below != "" {
					p.Report.Warnf("service %s: the files at %s are not copied, because Docker has them in an anonymous volume and not in %s: "+
						"see \"Copy an anonymous volume\" in docs/how-to/migrate-from-compose.md", svc.Name, path, f)
				}
			}
		}
	}
}
