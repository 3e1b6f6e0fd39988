package volume

import (
	"errors"
	"os"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// emptyDir creates a directory that all containers of the pod can write to. An existing directory is left
// alone, so changes to its mode or owner persist.
func emptyDir(dir string, pod *corev1.Pod, e *corev1.EmptyDirVolumeSource, src Source) error {
	switch e.Medium {
	case corev1.StorageMediumDefault:
		return makeEmptyDir(dir, fsGroup(pod))
	case corev1.StorageMediumMemory:
		return mountMemory(dir, memoryOptions(fsGroup(pod), e, src.Memory(pod)))
	}
	size, err := hugePageSize(e.Medium, pod)
	if err != nil {
		return err
	}
	return mountHugePages(dir, size, fsGroup(pod), e)
}

func makeEmptyDir(dir string, group *int64) error {
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	// Rename into place once the directory is complete, so that an existing one needs no changes.
	fresh := dir + ".new"
	if err := safedir.Remove(fresh); err != nil {
		return err
	}
	if err := os.MkdirAll(fresh, 0o777); err != nil {
		return err
	}
	mode := os.FileMode(0o777)
	if group != nil {
		if err := os.Chown(fresh, -1, int(*group)); err != nil {
			return err
		}
		mode |= os.ModeSetgid
	}
	if err := os.Chmod(fresh, mode); err != nil { // MkdirAll is subject to the umask.
		return err
	}
	return durable.RenameNoSync(fresh, dir)
}
