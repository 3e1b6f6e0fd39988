package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/filesync"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/text/shell"
	"github.com/musterhq/muster/sdk"
)

const digestAnnotation = filesync.DigestAnnotation

// planDirectories decides for each relative path what is copied. A changed file that is not copied causes an error or a warning.
func (p *Planner) planDirectories(ctx context.Context) error {
	p.digests = map[string]string{}
	p.changed = nil
	syncer := p.syncer()
	var errs []error
	var toCopy, copiedEarlier []*fill
	for _, v := range p.Volumes() {
		claim := update.ClaimIn(p.Before, v.Claim)
		if v.Upload == "" {
			p.planMissing(v, claim)
			continue
		}
		f := p.newFill(v)
		var hasChanged bool
		var err error
		switch {
		case !update.HasData(claim):
			err = p.planFirstCopy(ctx, syncer, v, f)
			toCopy = append(toCopy, f)
		case p.follows(v):
			hasChanged, err = p.planChanges(ctx, syncer, f, claim)
		default:
			hasChanged, err = p.planFixedCopy(ctx, f, claim)
		}
		errs = append(errs, err)
		if update.HasData(claim) && !p.IgnoreLocalChanges && (hasChanged || p.startsOn(claim)) {
			copiedEarlier = append(copiedEarlier, f)
		}
	}
	errs = append(errs, p.checkContainers(ctx, toCopy, copiedEarlier))
	return errors.Join(errs...)
}

// planMissing handles a volume that has no local path.
func (p *Planner) planMissing(v translate.Volume, claim *corev1.PersistentVolumeClaim) {
	switch {
	case !p.isBind(v.Claim):
	case update.HasData(claim):
		p.warnOfRemovedFiles(claim)
	default:
		p.digests[v.Claim] = noFiles
	}
}

func (p *Planner) planFirstCopy(ctx context.Context, syncer *filesync.Syncer, v translate.Volume, f *fill) error {
	err := f.measure(ctx)
	if err == nil && f.files > 0 && p.follows(v) && !p.DryRun {
		f.list, err = syncer.First(ctx, p.source(f), v.Claim, f.digest)
	}
	if err != nil {
		return p.unreadable(f, nil, err)
	}
	p.digests[v.Claim] = f.digest
	if f.files > 0 {
		p.fills[v.Claim] = f
	}
	return nil
}

// planFixedCopy handles a PVC that gets no changes, and reports whether its local path has changed.
func (p *Planner) planFixedCopy(ctx context.Context, f *fill, claim *corev1.PersistentVolumeClaim) (bool, error) {
	if err := f.measure(ctx); err != nil {
		return false, p.unreadable(f, claim, err)
	}
	return f.differsFrom(claim), p.compareCopy(f, claim)
}

// needsAllFiles reports whether the user expects the volumes to have exactly what Docker has.
func (p *Planner) needsAllFiles() bool {
	return p.DockerVolumes == ImportVolumes && !p.IgnoreLocalChanges
}

func (p *Planner) isBind(claim string) bool {
	m, planned := p.Manifests[watched.Key{Kind: update.ClaimKind, Name: claim}]
	return planned && m.Typed.GetAnnotations()[translate.AnnotationMount] == translate.MountBind
}

// shortPath returns a path within the project's directory as the Compose file has it.
func (p *Planner) shortPath(path string) string {
	relative, err := filepath.Rel(p.File.WorkingDir, path)
	if relative == "." && p.Local == nil {
		return "the project's directory"
	}
	if err == nil && relative != "." && filepath.IsLocal(relative) {
		return "./" + filepath.ToSlash(relative)
	}
	return path
}

// unreadable only warns if the PVC has data, because root may have copied the files that its user cannot read.
func (p *Planner) unreadable(f *fill, claim *corev1.PersistentVolumeClaim, err error) error {
	if update.HasData(claim) && !p.needsAllFiles() {
		p.Report.Warnf("%s is not copied, and volume %s keeps its data, which may differ: %v", f, claim.Name, err)
		return nil
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("read %s: %w: run the command as a user who can read all files, such as root", f, err)
	}
	return fmt.Errorf("read %s: %w", f, err)
}

// compareCopy handles a path whose PVC has data, which may stem from a trial before the real migration. Changed files
// stop `up` when it moves the project from Docker or starts it again, but do not stop the update of a running service.
func (p *Planner) compareCopy(f *fill, claim *corev1.PersistentVolumeClaim) error {
	starting := p.startsOn(claim)
	changed := f.differsFrom(claim)
	switch {
	case p.Committed:
		p.compareCommitted(f.name, f.digest, claim)
	case f.files == 0:
		p.warnOfRemovedFiles(claim)
	case changed && !p.IgnoreLocalChanges && starting:
		return p.outdatedCopy(f, claim.Name)
	case changed && !p.IgnoreLocalChanges:
		p.Report.Warnf("%v", p.outdatedCopy(f, claim.Name))
	default:
		p.digests[claim.Name] = f.digest
		if starting && p.Local != nil && !p.IgnoreLocalChanges && !p.IsLarge(claim.Name) {
			p.Report.Warnf("%s is not copied again, because volume %s already has data: to replace that data, run `%s` and `%s`",
				f, claim.Name, p.DownCommand(), p.replacement(f, claim.Name))
		}
	}
	return nil
}

// startsOn reports whether `up` starts a PVC's services or moves them from Docker, and does not just update them.
func (p *Planner) startsOn(claim *corev1.PersistentVolumeClaim) bool {
	_, user := unit.UsersOf(unit.WithoutUnstarted(p.Before), claim.Name, nil)
	return user == "" || p.DockerVolumes == ImportVolumes
}

// warnOfRemovedFiles handles an empty or missing directory whose PVC has data. In Docker, the service would start empty.
func (p *Planner) warnOfRemovedFiles(claim *corev1.PersistentVolumeClaim) {
	recorded := claim.Annotations[digestAnnotation]
	switch {
	case p.Committed:
		p.compareCommitted("", noFiles, claim)
	case p.Local == nil: // Nobody pastes a data directory.
	case p.IgnoreLocalChanges:
		p.digests[claim.Name] = noFiles
	case p.startsOn(claim), recorded != "" && recorded != noFiles:
		p.warnOfKeptData(claim)
	}
}

func (p *Planner) warnOfKeptData(claim *corev1.PersistentVolumeClaim) {
	p.Report.Warnf("volume %s keeps its data from an earlier `up`, although its local directory has no files: "+
		"to discard that data, run `%s` and `kubectl delete pvc %[1]s -n %[3]s`", claim.Name, p.DownCommand(), p.Namespace)
}

// differsFrom reports whether the local files have changed since they were copied into a PVC.
func (f *fill) differsFrom(claim *corev1.PersistentVolumeClaim) bool {
	if claim == nil {
		return true
	}
	if recorded := claim.Annotations[digestAnnotation]; recorded != "" {
		return recorded != f.digest
	}
	return f.modified.After(claim.CreationTimestamp.Add(time.Second)) // The timestamp is rounded down.
}

func (p *Planner) outdatedCopy(f *fill, claim string) error {
	if p.Local == nil {
		return fmt.Errorf("%s has changed, but is not copied, because volume %s already has data: mount configuration with :ro "+
			"so that it follows your changes, or keep the volume's data with --ignore-local-changes", f, claim)
	}
	return fmt.Errorf("%s has changed, but is not copied, because volume %s already has data from an earlier `up`\n"+
		"to replace all of the volume's data with the local files, run:\n  %s\n  %s\n"+
		"to keep the volume's data, run:\n  %s --ignore-local-changes",
		f, claim, p.DownCommand(), p.replacement(f, claim), p.Command)
}

// replacement returns the command after which a PVC gets the local files. An import cannot read a single file.
func (p *Planner) replacement(f *fill, claim string) string {
	if !f.isDirectory {
		return fmt.Sprintf("kubectl delete pvc %s -n %s", claim, p.Namespace)
	}
	return fmt.Sprintf("muster volume import %s %s -n %s --overwrite", claim, shell.Quote(f.path), p.Namespace)
}

// NoteImport records that `muster volume import` has copied a local path, if the PVC is that of a relative directory.
// A failure only makes the next `up` ask which files to use.
func NoteImport(ctx context.Context, api *sdk.Client, namespace, name, path string) {
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, api, namespace, name)
	if err != nil || claim.Annotations[translate.AnnotationMount] != translate.MountBind {
		return
	}
	summary, err := summarizePath(ctx, path, false)
	if err != nil || !summary.isDirectory {
		return
	}
	patch := txn.MetadataPatch("annotations", map[string]any{digestAnnotation: summary.digest})
	_, _ = sdk.Patch[*corev1.PersistentVolumeClaim](ctx, api, namespace, name, "", types.MergePatchType, patch)
}

// checkContainers rejects the copy of a path that a running container can write to. The copy could be inconsistent, and
// would lack the container's later writes. The paths in copiedEarlier only cause a warning.
func (p *Planner) checkContainers(ctx context.Context, toCopy, copiedEarlier []*fill) error {
	fills := slices.Concat(toCopy, copiedEarlier)
	if len(fills) == 0 {
		return nil
	}
	danger := "the copy could be incomplete"
	if p.mounts.options.InPlace {
		danger = "two instances could damage the files"
	}
	mounts, err := p.Local.WritableMounts(ctx)
	if err != nil {
		p.Report.Warnf("it is unknown whether a running container writes to %s, in which case %s: %v",
			strings.Trim(fmt.Sprint(fills), "[]"), danger, err)
	}
	var errs []error
	for _, f := range fills {
		for _, m := range mounts {
			if !within(f.path, m.Path) && !within(m.Path, f.path) {
				continue
			}
			problem := fmt.Errorf("the running container %s can write to %s, so %s: first run `%s stop %[1]s`",
				m.Container, f, danger, m.Tool)
			// A container that mounts all projects, such as a file browser, need not be the one that uses the files.
			mountsAllProjects := !within(m.Path, f.path) && !within(m.Path, p.File.WorkingDir) && within(p.File.WorkingDir, m.Path)
			isDuplicate := slices.ContainsFunc(errs, func(other error) bool { return other.Error() == problem.Error() })
			if mountsAllProjects || slices.Contains(copiedEarlier, f) || p.DryRun || p.DockerVolumes == IgnoreVolumes {
				p.Report.Warnf("%v", problem)
			} else if !isDuplicate {
				errs = append(errs, problem)
			}
		}
	}
	return errors.Join(errs...)
}

// within reports whether a path is a directory or is below it, whichever symlinks lead to them.
func within(path, dir string) bool {
	relative, err := filepath.Rel(resolved(dir), resolved(path))
	return err == nil && filepath.IsLocal(relative)
}

func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// compareCommitted reports the files that a commit cannot change, because their volume has a service's data.
func (p *Planner) compareCommitted(name, digest string, claim *corev1.PersistentVolumeClaim) {
	if cmp.Or(claim.Annotations[digestAnnotation], noFiles) == digest {
		return
	}
	problem := "the repository's changes to " + name + " are not deployed"
	if digest == noFiles {
		problem = "the repository lacks the files that were copied earlier"
	}
	message := fmt.Sprintf("%s, and volume %s keeps its data: mount configuration with :ro so that it follows commits, "+
		"or accept the difference with `kubectl annotate --overwrite pvc %[2]s -n %[3]s %s=%s`",
		problem, claim.Name, p.Namespace, digestAnnotation, digest)
	p.Report.Warn(report.Warning{Kind: report.FilesNotCopied, Message: message})
}
