package compose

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

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/text/shell"
	"github.com/musterhq/muster/sdk"
)

// digestAnnotation is on the PVC of a relative path. It has the digest that the local files had when they were copied, or
// when the user chose to ignore them.
const digestAnnotation = "muster-compose/source-digest"

// planDirectories decides for each relative path whether it is copied. A path that has files and is not copied causes an
// error or a warning, unless its services already run on a copy of the same files.
func (d *deployment) planDirectories(ctx context.Context) error {
	d.digests = map[string]string{}
	var errs []error
	var toCopy, copiedEarlier []*fill
	for _, v := range d.volumes() {
		claim := claimIn(d.before, v.Claim)
		if v.Upload == "" {
			if !hasData(claim) && d.isBind(v.Claim) {
				d.digests[v.Claim] = noFiles
			} else if d.isBind(v.Claim) {
				d.warnOfRemovedFiles(claim)
			}
			continue
		}
		f := d.newFill(v)
		err := f.measure(ctx)
		switch {
		case err != nil:
			errs = append(errs, d.unreadable(f, claim, err))
		case hasData(claim):
			errs = append(errs, d.compareCopy(f, claim))
			if !d.IgnoreLocalChanges && (d.startsOn(claim) || f.differsFrom(claim)) {
				copiedEarlier = append(copiedEarlier, f)
			}
		default:
			d.digests[v.Claim] = f.digest
			toCopy = append(toCopy, f)
			if f.files > 0 {
				d.fills[v.Claim] = f
			}
		}
	}
	errs = append(errs, d.checkContainers(ctx, toCopy, copiedEarlier))
	return errors.Join(errs...)
}

func (d *deployment) isBind(claim string) bool {
	m, planned := d.manifests[watched.Key{Kind: claimKind, Name: claim}]
	return planned && m.typed.GetAnnotations()[translate.AnnotationMount] == translate.MountBind
}

// shortPath returns a path within the project's directory as the Compose file has it.
func (d *deployment) shortPath(path string) string {
	relative, err := filepath.Rel(d.file.WorkingDir, path)
	if relative == "." && d.Local == nil {
		return "the project's directory"
	}
	if err == nil && relative != "." && filepath.IsLocal(relative) {
		return "./" + filepath.ToSlash(relative)
	}
	return path
}

// unreadable only warns if the PVC has data, because root may have copied the files that its user cannot read.
func (d *deployment) unreadable(f *fill, claim *corev1.PersistentVolumeClaim, err error) error {
	if hasData(claim) && (d.DockerVolumes != ImportVolumes || d.IgnoreLocalChanges) {
		d.Report.Warnf("%s is not copied, and volume %s keeps its data, which may differ: %v", f, claim.Name, err)
		return nil
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("read %s: %w: run the command as a user who can read all files, such as root", f, err)
	}
	return fmt.Errorf("read %s: %w", f, err)
}

// compareCopy handles a path whose PVC has data, which may stem from a trial before the real migration. Changed files
// stop `up` when it moves the project from Docker or starts it again, but do not stop the update of a running service.
func (d *deployment) compareCopy(f *fill, claim *corev1.PersistentVolumeClaim) error {
	starting := d.startsOn(claim)
	changed := f.differsFrom(claim)
	switch {
	case d.Source != nil:
		d.compareCommitted(f.name, f.digest, claim)
	case f.files == 0:
		d.warnOfRemovedFiles(claim)
	case changed && !d.IgnoreLocalChanges && starting:
		return d.outdatedCopy(f, claim.Name)
	case changed && !d.IgnoreLocalChanges:
		d.Report.Warnf("%v", d.outdatedCopy(f, claim.Name))
	default:
		d.digests[claim.Name] = f.digest
		if starting && d.Local != nil && !d.IgnoreLocalChanges && !d.isLarge(claim.Name) {
			d.Report.Warnf("%s is not copied again, because volume %s already has data: to replace that data, run `%s` and `%s`",
				f, claim.Name, d.downCommand(), d.replacement(f, claim.Name))
		}
	}
	return nil
}

// startsOn reports whether `up` starts a PVC's services or moves them from Docker, and does not just update them.
func (d *deployment) startsOn(claim *corev1.PersistentVolumeClaim) bool {
	_, user := usersOf(withoutUnstarted(d.before), claim.Name, nil)
	return user == "" || d.DockerVolumes == ImportVolumes
}

// warnOfRemovedFiles handles an empty or missing directory whose PVC has data. In Docker, the service would start empty.
func (d *deployment) warnOfRemovedFiles(claim *corev1.PersistentVolumeClaim) {
	recorded := claim.Annotations[digestAnnotation]
	switch {
	case d.Source != nil:
		d.compareCommitted("", noFiles, claim)
	case d.Local == nil: // Nobody pastes a data directory.
	case d.IgnoreLocalChanges:
		d.digests[claim.Name] = noFiles
	case d.startsOn(claim), recorded != "" && recorded != noFiles:
		d.Report.Warnf("volume %s keeps its data from an earlier `up`, although its local directory has no files: "+
			"to discard that data, run `%s` and `kubectl delete pvc %[1]s -n %[3]s`", claim.Name, d.downCommand(), d.Namespace)
	}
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

func (d *deployment) outdatedCopy(f *fill, claim string) error {
	if d.Local == nil {
		return fmt.Errorf("%s has changed, but is not copied, because volume %s already has data: mount configuration with :ro "+
			"so that it follows your changes, or keep the volume's data with --ignore-local-changes", f, claim)
	}
	return fmt.Errorf("%s has changed, but is not copied, because volume %s already has data from an earlier `up`\n"+
		"to replace the volume's data with the local files, run:\n  %s\n  %s\n"+
		"to keep the volume's data, run:\n  %s --ignore-local-changes",
		f, claim, d.downCommand(), d.replacement(f, claim), d.Command)
}

func (d *deployment) downCommand() string {
	return fmt.Sprintf("muster compose down -p %s -n %s", d.Project, d.Namespace)
}

// replacement returns the command after which a PVC gets the local files. An import cannot read a single file.
func (d *deployment) replacement(f *fill, claim string) string {
	if !f.isDirectory {
		return fmt.Sprintf("kubectl delete pvc %s -n %s", claim, d.Namespace)
	}
	return fmt.Sprintf("muster volume import %s %s -n %s --overwrite", claim, shell.Quote(f.path), d.Namespace)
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
	patch := metadataPatch("annotations", map[string]any{digestAnnotation: summary.digest})
	_, _ = sdk.Patch[*corev1.PersistentVolumeClaim](ctx, api, namespace, name, "", types.MergePatchType, patch)
}

// checkContainers rejects the copy of a path that a running container can write to. The copy could be inconsistent, and
// would lack the container's later writes. The paths in copiedEarlier only cause a warning.
func (d *deployment) checkContainers(ctx context.Context, toCopy, copiedEarlier []*fill) error {
	fills := slices.Concat(toCopy, copiedEarlier)
	if len(fills) == 0 {
		return nil
	}
	danger := "the copy could be incomplete"
	if d.mounts.options.InPlace {
		danger = "two instances could damage the files"
	}
	mounts, err := d.Local.WritableMounts(ctx)
	if err != nil {
		d.Report.Warnf("it is unknown whether a running container writes to %s, in which case %s: %v",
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
			mountsAllProjects := !within(m.Path, f.path) && !within(m.Path, d.file.WorkingDir) && within(d.file.WorkingDir, m.Path)
			isDuplicate := slices.ContainsFunc(errs, func(other error) bool { return other.Error() == problem.Error() })
			if mountsAllProjects || slices.Contains(copiedEarlier, f) || d.DryRun || d.DockerVolumes == IgnoreVolumes {
				d.Report.Warnf("%v", problem)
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
func (d *deployment) compareCommitted(name, digest string, claim *corev1.PersistentVolumeClaim) {
	if cmp.Or(claim.Annotations[digestAnnotation], noFiles) == digest {
		return
	}
	problem := "the repository's changes to " + name + " are not deployed"
	if digest == noFiles {
		problem = "the repository lacks the files that were copied earlier"
	}
	message := fmt.Sprintf("%s, and volume %s keeps its data: mount configuration with :ro so that it follows commits, "+
		"or accept the difference with `kubectl annotate --overwrite pvc %[2]s -n %[3]s %s=%s`",
		problem, claim.Name, d.Namespace, digestAnnotation, digest)
	d.Report.Warn(report.Warning{Kind: report.FilesNotCopied, Message: message})
}
