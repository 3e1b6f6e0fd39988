//go:build root

package volume_test

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestFileOwners(t *testing.T) {
	item := corev1.DownwardAPIVolumeFile{Path: "name", FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}}
	projection := corev1.VolumeProjection{DownwardAPI: &corev1.DownwardAPIProjection{Items: []corev1.DownwardAPIVolumeFile{item}}}
	pod := podWith(corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{projection}}})
	pod.Spec.Containers = []corev1.Container{{Name: "c", VolumeMounts: []corev1.VolumeMount{{Name: "v", MountPath: "/v"}}}}
	pod.Annotations = map[string]string{dockercompat.ContainerOptions: `{"c":{"fileOwners":{"/v":"70:71"}}}`}
	dir := t.TempDir()
	t.Cleanup(func() { _ = volume.Remove(dir) })
	paths, err := volume.Make(t.Context(), dir, pod, source{})
	if err != nil {
		t.Fatal(err)
	}
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(paths["v"], "name"), &st); err != nil || st.Uid != 70 || st.Gid != 71 {
		t.Errorf("the file belongs to %d:%d, %v", st.Uid, st.Gid, err)
	}
}
