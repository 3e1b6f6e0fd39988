package dockercompat

import (
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// ReasonFileReplaced is the reason of a pod's event when a new source replaces a seeded file that a container has changed.
const ReasonFileReplaced = "FileReplaced"

// SeededFile is an entry of Options.SeededFiles.
type SeededFile struct {
	Container string
	// Mount has a subPath of the form VERSION/NAME.
	Mount corev1.VolumeMount
	// Source is a secret volume with one file.
	Source corev1.Volume
}

// SeededFiles returns the valid seeded files of a pod or a pod template.
func SeededFiles(annotations map[string]string, spec *corev1.PodSpec) (files []SeededFile) {
	all, _ := DecodeOptions(annotations) // No container starts with invalid options.
	if len(all) == 0 {
		return nil
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		sources := all[c.Name].SeededFiles
		for _, mountPath := range slices.Sorted(maps.Keys(sources)) {
			if file, problem := seededFile(spec, &c, mountPath, sources[mountPath]); problem == "" {
				files = append(files, file)
			}
		}
	}
	return files
}

// IsSeeded reports whether a volume of a template has a seeded file. Each version of that file is separate, so the volume
// permits overlapping pods and rollbacks.
func IsSeeded(template *corev1.PodTemplateSpec, volume string) bool {
	return slices.ContainsFunc(SeededFiles(template.Annotations, &template.Spec), func(f SeededFile) bool { return f.Mount.Name == volume })
}

func seededFile(spec *corev1.PodSpec, c *corev1.Container, mountPath, source string) (_ SeededFile, problem string) {
	v := volumeAt(spec, c, mountPath)
	isWritableClaim := v != nil && v.PersistentVolumeClaim != nil && !v.PersistentVolumeClaim.ReadOnly
	if v == nil || (v.EmptyDir == nil && !isWritableClaim) {
		return SeededFile{}, "the key must be the container's mountPath of an emptyDir volume or a writable PVC"
	}
	mount := c.VolumeMounts[slices.IndexFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return samePath(m.MountPath, mountPath) })]
	if strings.Count(mount.SubPath, "/") != 1 || path.Clean(mount.SubPath) != mount.SubPath || path.Base(mount.SubPath) == ".source" {
		return SeededFile{}, "the volumeMount needs a subPath of the form VERSION/NAME"
	}
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == source })
	if i < 0 || spec.Volumes[i].Secret == nil || len(spec.Volumes[i].Secret.Items) != 1 {
		return SeededFile{}, "must be the name of a secret volume with one item"
	}
	return SeededFile{Container: c.Name, Mount: mount, Source: spec.Volumes[i]}, ""
}

func (o Options) validateSeededFiles(spec *corev1.PodSpec, c *corev1.Container, at *field.Path) (errs field.ErrorList) {
	for _, mountPath := range slices.Sorted(maps.Keys(o.SeededFiles)) {
		source := o.SeededFiles[mountPath]
		if _, problem := seededFile(spec, c, mountPath, source); problem != "" {
			errs = append(errs, field.Invalid(at.Key(short(mountPath)), short(source), problem))
		}
	}
	return errs
}
