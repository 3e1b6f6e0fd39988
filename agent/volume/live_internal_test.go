package volume

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func mounting(mounts ...corev1.VolumeMount) *corev1.Pod {
	return &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", VolumeMounts: mounts}}}}
}

// filesOf parses words of the form PATH=CONTENT.
func filesOf(text string) (files []file) {
	for word := range strings.FieldsSeq(text) {
		path, data, _ := strings.Cut(word, "=")
		files = append(files, file{path: path, data: []byte(data), mode: 0o644})
	}
	return files
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// listing is the reverse of filesOf, with the directories.
func listing(tree fs.FS) string {
	var words []string
	_ = fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, _ error) error {
		if data, err := fs.ReadFile(tree, name); err == nil {
			words = append(words, name+"="+string(data))
		} else if name != "." {
			words = append(words, name+"/")
		}
		return nil
	})
	return strings.Join(words, " ")
}

func TestLiveFileKeepsItsInode(t *testing.T) {
	dir := t.TempDir()
	pod := mounting(corev1.VolumeMount{Name: "v", MountPath: "/etc/app.conf", SubPath: "content"})
	must(0, writeFiles(dir, nil, filesOf("content=the-first-version"), nil))
	mounted := must(os.Open(filepath.Join(dir, "content")))
	defer mounted.Close()
	edited := filesOf("content=short")
	edited[0].mode = 0o600
	must(0, writeLive(dir, pod, "v", edited))
	if got := must(io.ReadAll(mounted)); string(got) != "short" || must(mounted.Stat()).Mode() != 0o600 {
		t.Errorf("the mounted file has %q, with the mode %v", got, must(mounted.Stat()).Mode())
	}
}

func TestLiveDirectoryKeepsItsInodeAndMountPoints(t *testing.T) {
	dir := t.TempDir()
	pod := mounting(corev1.VolumeMount{Name: "v", MountPath: "/conf", SubPath: "content"}, corev1.VolumeMount{Name: "other", MountPath: "/conf/point"})
	must(0, writeFiles(dir, nil, filesOf("content/a=1 content/old/deep/b=2 content/x=file content/y/z=3"), nil))
	must(0, MakeMountPoint(dir, "content/point", false))
	mounted := must(os.OpenRoot(filepath.Join(dir, "content")))
	defer mounted.Close()
	for _, step := range [][2]string{
		{"content/a=10 content/new/c=4 content/x/inner=5 content/y=file", "a=10 new/ new/c=4 point= x/ x/inner=5 y=file"},
		{"", "point="},
		{"content/a=again", "a=again point="},
	} {
		must(0, writeLive(dir, pod, "v", filesOf(step[0])))
		if got := listing(mounted.FS()); got != step[1] {
			t.Errorf("after %q, the container sees %q, want %q", step[0], got, step[1])
		}
	}
}

func TestLiveVolumeLinksNewNames(t *testing.T) {
	dir := t.TempDir()
	pod := mounting(corev1.VolumeMount{Name: "v", MountPath: "/conf"})
	must(0, writeLive(dir, pod, "v", filesOf("a=1")))
	must(0, writeLive(dir, pod, "v", filesOf("b=2")))
	if _, err := os.Lstat(filepath.Join(dir, "a")); err == nil || string(must(os.ReadFile(filepath.Join(dir, "b")))) != "2" {
		t.Errorf("the volume has %s", listing(os.DirFS(dir)))
	}
}

// The kernel detaches a container's mount when the node replaces or removes the mount point.
func TestLiveVolumeKeepsAFileThatAMountHides(t *testing.T) {
	dir := t.TempDir()
	pod := mounting(corev1.VolumeMount{Name: "v", MountPath: "/conf"}, corev1.VolumeMount{Name: "other", MountPath: "/conf/sites/default"})
	must(0, writeLive(dir, pod, "v", filesOf("a=1 sites/default=1")))
	point := filepath.Join(dir, "sites/default")
	opened := must(os.Open(point))
	defer opened.Close()
	for _, files := range []string{"a=1 sites/default=2", "a=1"} {
		must(0, writeLive(dir, pod, "v", filesOf(files)))
		if now, err := os.Stat(point); err != nil || !os.SameFile(now, must(opened.Stat())) {
			t.Errorf("after %q, the mount point is gone: %v", files, err)
		}
	}
}
