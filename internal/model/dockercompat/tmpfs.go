package dockercompat

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// SharedMemory is the path of a container's POSIX shared memory.
const SharedMemory = "/dev/shm"

// maxTmpfs limits the entries of Options.Tmpfs, because each is a mount on the node.
const maxTmpfs = 64

// tmpfsOption matches the options that grant nothing that an emptyDir volume lacks. Those of bind mounts and of mount
// propagation would reach the node's files.
var tmpfsOption = regexp.MustCompile(`^(defaults|ro|rw|(no)?(exec|suid|dev|atime|diratime|relatime|strictatime)|a?sync|dirsync|noswap|` +
	`(size|nr_blocks|nr_inodes)=[0-9]+[kKmMgGtT]?|size=[0-9]+%|mode=0*[0-7]?[0-7]?[0-7]?[0-7]|[ug]id=[0-9]+)$`)

// IsTmpfsOption reports whether Options.Tmpfs accepts one mount option, such as noexec or size=64m.
func IsTmpfsOption(option string) bool {
	return len(option) <= maxQuoted && tmpfsOption.MatchString(option)
}

// TmpfsOptions splits a value of Options.Tmpfs.
func TmpfsOptions(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' })
}

func (o Options) validateTmpfs(c *corev1.Container, at *field.Path) (errs field.ErrorList) {
	if len(o.Tmpfs) > maxTmpfs {
		return field.ErrorList{field.TooMany(at, len(o.Tmpfs), maxTmpfs)}
	}
	for _, target := range slices.Sorted(maps.Keys(o.Tmpfs)) {
		hasVolume := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return path.Join("/", m.MountPath) == target })
		if target != path.Join("/", target) || target == "/" || hasVolume {
			errs = append(errs, field.Invalid(at, short(target), "must be a clean, absolute path other than /, without a volumeMount"))
		}
		for _, option := range TmpfsOptions(o.Tmpfs[target]) {
			if !IsTmpfsOption(option) {
				errs = append(errs, field.Invalid(at.Key(short(target)), short(option), "must be a tmpfs option, such as size=64m, mode=1777, uid=1000, exec or ro"))
			}
		}
	}
	return errs
}
