package nodebackup_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/internal/restic/restictest"
)

func podWith(path string) []*corev1.Pod {
	return []*corev1.Pod{{Spec: corev1.PodSpec{
		Volumes:    []corev1.Volume{{Name: "v", HostPath: &corev1.HostPathVolumeSource{Path: path}}},
		Containers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "v"}}}},
	}}}
}

// hostDir returns a host path with one file, and its repository.
func (n *node) hostDir(t *testing.T) remote.Volume {
	v, _ := n.volume(t, "host-1", 0, restictest.NewMemory())
	v.HostPath = t.TempDir()
	check(t, os.WriteFile(filepath.Join(v.HostPath, "rows"), []byte("precious"), 0o600))
	return v
}

func TestHostPathIsRestoredOnlyWhereNothingIs(t *testing.T) {
	n := newNode(t)
	v := n.hostDir(t)
	result := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0]
	check(t, result.Err)
	v.Snapshot = result.Snapshot.ID
	restore := func(path string) error {
		to := v
		to.HostPath = path
		return remote.Restore(t.Context(), n.conn, to, 8, nil)
	}
	if err := restore(v.HostPath); !errors.Is(err, remote.ErrHasData) {
		t.Errorf("over files: %v", err)
	}
	mounted := t.TempDir()
	n.pods = podWith(mounted)
	for path, want := range map[string]string{mounted: "would not see", n.local.Path("x"): "data directory"} {
		if err := restore(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("to %s: %v", path, err)
		}
	}
	interrupted := t.TempDir()
	check(t, os.MkdirAll(filepath.Join(interrupted, ".db.muster-restore", "rows"), 0o700))
	for _, path := range []string{t.TempDir(), filepath.Join(t.TempDir(), "new", "db"), filepath.Join(interrupted, "db")} {
		check(t, restore(path))
		if content, err := os.ReadFile(filepath.Join(path, "rows")); string(content) != "precious" {
			t.Errorf("%s has %q: %v", path, content, err)
		}
	}
}

func TestBackupOfAHostPathOmitsNothingSilently(t *testing.T) {
	n := newNode(t)
	v := n.hostDir(t)
	dir := v.HostPath
	check(t, os.Symlink(t.TempDir(), filepath.Join(dir, "db")))
	check(t, syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600))
	n.pods = podWith(filepath.Join(dir, "db"))
	for path, want := range map[string]string{
		dir: "which links to", dir + "/pipe": "neither a directory", dir + "/missing": "no such file", filepath.Dir(n.local.Dir): "data directory",
	} {
		v.HostPath = path
		if err := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0].Err; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestSubdirectoryOfAHostPathIsRestored(t *testing.T) {
	n := newNode(t)
	v := n.hostDir(t)
	check(t, os.MkdirAll(filepath.Join(v.HostPath, "shop/db/base"), 0o700))
	check(t, os.Link(filepath.Join(v.HostPath, "rows"), filepath.Join(v.HostPath, "shop/db/base/1")))
	result := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0]
	check(t, result.Err)
	v.Snapshot, v.HostPath, v.Subdirectory = result.Snapshot.ID, t.TempDir(), "shop/db"
	for path, want := range map[string]int64{"shop/db": 8, "shop/web": 0, "rows": 8, "rows/1": 0} {
		size, err := v.Repository.SubtreeSize(t.Context(), v.Snapshot, path)
		if size != want || errors.Is(err, restic.ErrNoPath) != (want == 0) {
			t.Errorf("%s has %d bytes: %v", path, size, err)
		}
	}
	check(t, remote.Restore(t.Context(), n.conn, v, 8, nil))
	if content, err := os.ReadFile(filepath.Join(v.HostPath, "base/1")); string(content) != "precious" {
		t.Errorf("restored %q: %v", content, err)
	}
}

func TestFileIsBackedUpWithoutItsNeighbors(t *testing.T) {
	n := newNode(t)
	v := n.hostDir(t)
	dir := v.HostPath
	check(t, os.WriteFile(filepath.Join(dir, "neighbor"), []byte("not mounted"), 0o600))
	v.HostPath = filepath.Join(dir, "rows")
	check(t, os.Chmod(v.HostPath, 0o640))
	for _, content := range []string{"first", "precious"} {
		check(t, os.WriteFile(v.HostPath, []byte(content), 0))
		result := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0]
		check(t, result.Err)
		v.Snapshot = result.Snapshot.ID
	}
	size, err := v.Repository.SubtreeSize(t.Context(), v.Snapshot, "")
	if size != 8 {
		t.Errorf("the backup has %d bytes: %v", size, err)
	}
	err = remote.Restore(t.Context(), n.conn, v, 8, nil)
	if !errors.Is(err, remote.ErrHasData) {
		t.Errorf("over the file: %v", err)
	}
	// A pod's start creates a missing host path as an empty directory, or with FileOrCreate as an empty file.
	to := t.TempDir()
	check(t, os.Mkdir(filepath.Join(to, "directory"), 0o755))
	check(t, os.WriteFile(filepath.Join(to, "empty"), nil, 0o644))
	for _, name := range []string{"directory", "empty", "missing"} {
		v.HostPath = filepath.Join(to, name)
		check(t, remote.Restore(t.Context(), n.conn, v, 8, nil))
		expectFile(t, v.HostPath, 0o640)
	}
	entries, err := os.ReadDir(to)
	if len(entries) != 3 {
		t.Errorf("the restores left %v: %v", entries, err)
	}
}

func TestFileIsRestoredFromItsDirectory(t *testing.T) {
	n := newNode(t)
	v := n.hostDir(t)
	result := remote.Backup(t.Context(), n.conn, []remote.Volume{v}, nil)[0]
	check(t, result.Err)
	v.Snapshot = result.Snapshot.ID
	v.HostPath = filepath.Join(t.TempDir(), "copy")
	v.Subdirectory = "rows"
	check(t, remote.Restore(t.Context(), n.conn, v, 8, nil))
	expectFile(t, v.HostPath, 0o600)
}

func expectFile(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	check(t, err)
	content, err := os.ReadFile(path)
	if string(content) != "precious" || info.Mode() != mode {
		t.Errorf("%s has the mode %v and the content %q: %v", path, info.Mode(), content, err)
	}
}
