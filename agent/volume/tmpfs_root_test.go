//go:build root

package volume_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/volume"
)

// mounts below a directory, as "type path".
func mounts(t *testing.T, dir string) []string {
	t.Helper()
	var out []string
	for line := range strings.Lines(read(t, "/proc/self/mounts")) {
		f := strings.Fields(line)
		if after, ok := strings.CutPrefix(f[1], dir+"/"); ok {
			out = append(out, f[2]+" "+after)
		}
	}
	return out
}

func TestSecretsStayInMemory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "volumes")
	pod := podWith(corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "cfg"}})
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "p",
		Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
			{ConfigMap: &corev1.ConfigMapProjection{Name: "cfg"}},
			{Secret: &corev1.SecretProjection{Name: "cfg",
				Items: []corev1.KeyToPath{{Key: "a", Path: "secret/a"}}}},
		}}}, corev1.Volume{Name: "c", VolumeSource: configMap("cfg")})
	// The second time it is another agent, and the third time the secret has changed.
	for _, content := range []string{"1", "1", "2"} {
		paths, err := volume.Make(t.Context(), dir, pod, source{map[string]string{"a": content}})
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"v/a", "p/a", "p/secret/a", "c/a"} {
			if got := read(t, filepath.Join(filepath.Dir(paths["v"]), name)); got != content {
				t.Errorf("%s holds %q, want %q", name, got, content)
			}
		}
		if got := strings.Join(mounts(t, dir), ", "); got != "tmpfs v, tmpfs p" {
			t.Errorf("mounts are %q, want one for each volume with secrets", got)
		}
	}
	for range 2 {
		if err := volume.Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
	if left := mounts(t, dir); len(left) > 0 {
		t.Errorf("mounts left over: %v", left)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the directory is still there: %v", err)
	}
}

// A volume in memory shows the size that it can have: programs decide by it how much they
// keep there.
func TestSizeOfMemory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "volumes")
	pod := &corev1.Pod{}
	for name, limit := range map[string]string{"none": "", "less": "64Ki", "more": "64Gi"} {
		e := &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory}
		if limit != "" {
			e.SizeLimit = new(resource.MustParse(limit))
		}
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: name, EmptyDir: e})
	}
	paths, err := volume.Make(t.Context(), dir, pod, source{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]uint64{"none": memory, "less": 64 << 10, "more": memory} {
		var st unix.Statfs_t
		if err := unix.Statfs(paths[name], &st); err != nil || st.Blocks*uint64(st.Bsize) != want {
			t.Errorf("with limit %s it has %d bytes, want %d; %v", name, st.Blocks*uint64(st.Bsize), want, err)
		}
	}
	if err := volume.Remove(dir); err != nil {
		t.Error(err)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "volumes")
	limit := resource.MustParse("64Ki")
	pod := podWith(corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{Medium: corev1.StorageMediumMemory, SizeLimit: &limit}})
	paths, err := volume.Make(t.Context(), dir, pod, source{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := volume.Remove(dir); err != nil {
			t.Error(err)
		}
	}()
	if err := os.WriteFile(filepath.Join(paths["v"], "small"), make([]byte, 32<<10), 0o600); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(paths["v"], "large"), make([]byte, 64<<10), 0o600); err == nil {
		t.Error("more fits in than the limit allows")
	}
}

// TestRemoveKeepsAUsersData binds a directory of the host where an administrator, or a
// container with mountPropagation, may have left one.
func TestRemoveKeepsAUsersData(t *testing.T) {
	dir, data := filepath.Join(t.TempDir(), "volumes"), t.TempDir()
	if err := os.WriteFile(filepath.Join(data, "precious"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	paths, err := volume.Make(t.Context(), dir, podWith(corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}), source{})
	if err != nil {
		t.Fatal(err)
	}
	target := filepath.Join(paths["v"], "below")
	if err := os.Mkdir(target, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount(data, target, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	if err := volume.Remove(dir); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(data, "precious")); err != nil {
		t.Errorf("the user's file was deleted: %v", err)
	}
	if left := mounts(t, dir); len(left) > 0 {
		t.Errorf("mounts left over: %v", left)
	}
}
