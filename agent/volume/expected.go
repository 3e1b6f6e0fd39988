package volume

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/poddata"
)

// CheckExpected returns an error if a host path of a pod lacks the data that it had before the cluster was restored.
func CheckExpected(pod *corev1.Pod) error {
	expected := poddata.ExpectedBy(pod)
	if len(expected) == 0 {
		return nil
	}
	// A pod's author can write the annotation, and must learn nothing about other paths.
	return CheckHostPaths(poddata.Needed(expected, poddata.Mounts(&pod.Spec)), pod.Spec.NodeName)
}

// CheckHostPaths returns an error if this node lacks one of the expected paths.
func CheckHostPaths(expected []poddata.Expected, node string) error {
	for _, e := range expected {
		anyNode := len(e.Nodes) == 0
		if !anyNode && !slices.Contains(e.Nodes, node) {
			continue
		}
		exists, hasData, err := InspectHostPath(e.Path)
		if err != nil {
			return err
		}
		if !exists || (anyNode && !hasData) {
			return fmt.Errorf("the host path %[1]s lacks the data that it had before the cluster was restored: put the files in place "+
				"on node %[2]s, or run `muster restore %[1]s --as %[2]s:%[1]s`. "+
				"To start without the data, run `muster backup host-path accept %[1]s`", e.Path, node)
		}
	}
	return nil
}

// InspectHostPath reports whether a path exists, and whether it is anything but an empty directory or an empty file.
func InspectHostPath(path string) (exists, hasData bool, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, false, nil
	}
	if err != nil {
		return false, false, err
	}
	if !info.IsDir() {
		return true, !info.Mode().IsRegular() || info.Size() > 0, nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return true, false, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(2)
	if err != nil && !errors.Is(err, io.EOF) {
		return true, false, err
	}
	// A new file system has lost+found.
	return true, slices.ContainsFunc(names, func(name string) bool { return name != "lost+found" }), nil
}
