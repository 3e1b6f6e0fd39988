package volume

import (
	"errors"
	"fmt"
	"os"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// HostPath checks or creates a hostPath according to its type, with kubelet's error messages. Without a type,
// a missing path is created as a directory.
func HostPath(h *corev1.HostPathVolumeSource) error {
	kind := ptr.Deref(h.Type, corev1.HostPathUnset)
	st, err := os.Stat(h.Path)
	if errors.Is(err, os.ErrNotExist) {
		switch kind {
		case corev1.HostPathUnset, corev1.HostPathDirectoryOrCreate:
			return os.MkdirAll(h.Path, 0o755)
		case corev1.HostPathFileOrCreate:
			f, err := os.OpenFile(h.Path, os.O_CREATE|os.O_WRONLY, 0o644)
			if err != nil {
				return err
			}
			return f.Close()
		}
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if kind == corev1.HostPathUnset {
		return nil
	}
	mode := os.FileMode(0)
	if err == nil {
		mode = st.Mode()
	}
	return checkType(h.Path, kind, mode, err == nil)
}

func checkType(path string, kind corev1.HostPathType, mode os.FileMode, exists bool) error {
	checks := map[corev1.HostPathType]struct {
		ok   bool
		what string
	}{
		corev1.HostPathDirectoryOrCreate: {exists && mode.IsDir(), "directory"},
		corev1.HostPathDirectory:         {exists && mode.IsDir(), "directory"},
		corev1.HostPathFileOrCreate:      {exists && mode.IsRegular(), "file"},
		corev1.HostPathFile:              {exists && mode.IsRegular(), "file"},
		corev1.HostPathSocket:            {mode&os.ModeSocket != 0, "socket file"},
		corev1.HostPathCharDev:           {mode&os.ModeCharDevice != 0, "character device"},
		corev1.HostPathBlockDev:          {mode&os.ModeDevice != 0 && mode&os.ModeCharDevice == 0, "block device"},
	}
	check, known := checks[kind]
	if !known {
		return fmt.Errorf("%s is an invalid volume type", kind)
	}
	if !check.ok {
		return fmt.Errorf("hostPath type check failed: %s is not a %s", path, check.what)
	}
	return nil
}
