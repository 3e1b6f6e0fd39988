package seed_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/volume/seed"
)

type volume struct {
	*testing.T
	dir string
}

func newVolume(t *testing.T) volume { return volume{t, t.TempDir()} }

func (v volume) must(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

func (v volume) file(version, source string) seed.File {
	return seed.File{Volume: v.dir, Path: version + "/f", Source: seed.Source{Data: []byte(source), Mode: 0o644, UID: -1, GID: -1}}
}

// update compares the content of the file, and that which was saved.
func (v volume) update(f seed.File, want, wantSaved string) {
	v.Helper()
	saved, err := f.Update()
	v.must(err)
	if got, gotSaved := v.read(f.Path), v.read(saved); got != want || gotSaved != wantSaved {
		v.Errorf("%s has %q and %q was saved, want %q and %q", f.Path, got, gotSaved, want, wantSaved)
	}
}

func (v volume) read(name string) string {
	data, _ := os.ReadFile(filepath.Join(v.dir, name))
	return string(data)
}

func (v volume) stat(version string) os.FileInfo {
	info, err := os.Stat(filepath.Join(v.dir, version, "f"))
	v.must(err)
	return info
}

// write is the write of a container, which is later than all before.
func (v volume) write(version, content string) {
	name := filepath.Join(v.dir, version, "f")
	v.must(os.WriteFile(name, []byte(content), 0))
	v.must(os.Chtimes(name, time.Now(), time.Now()))
}

func TestWritesLastUntilTheSourceChanges(t *testing.T) {
	v := newVolume(t)
	v.update(v.file("1", "a"), "a", "")
	mounted := v.stat("1")
	v.update(v.file("1", "bb"), "bb", "")
	v.write("1", "written")
	v.update(v.file("1", "bb"), "written", "")
	kept := v.file("1", "c")
	kept.Source.KeepChanged = true
	v.update(kept, "written", "")
	v.update(v.file("1", "c"), "written", "")
	v.update(v.file("1", "d"), "d", "written")
	v.update(v.file("rollback", "c"), "written", "")
	if !os.SameFile(mounted, v.stat("1")) {
		t.Error("a running container has lost its file")
	}
}

func TestVersionsAreSeparateUnlessTheirSourcesAreEqual(t *testing.T) {
	v := newVolume(t)
	v.update(v.file("1", "a"), "a", "")
	v.write("1", "written")
	v.update(v.file("2", "b"), "b", "written")
	v.update(v.file("1", "a"), "written", "")
	v.update(v.file("3", "a"), "written", "")
	v.write("1", "shared")
	v.update(v.file("3", "a"), "shared", "")
	kept := v.file("4", "c")
	kept.Source.KeepChanged = true
	v.update(kept, "shared", "")
	v.update(v.file("4", "d"), "d", "shared")
	v.update(v.file("1", "a"), "a", "") // The edit of version 4 must not appear as a write of version 1.
}

func TestOnlyAChangedModeReplacesThatOfTheContainer(t *testing.T) {
	v := newVolume(t)
	v.update(v.file("1", "a"), "a", "")
	v.must(os.Chmod(filepath.Join(v.dir, "1/f"), 0o600))
	edited := v.file("1", "b")
	v.update(edited, "b", "")
	before := v.stat("1").Mode()
	edited.Source.Mode = 0o755
	v.update(edited, "b", "")
	if after := v.stat("1").Mode(); before != 0o600 || after != 0o755 {
		t.Errorf("the modes are %v and %v", before, after)
	}
}

func TestOnlyUnchangedVersionsExpire(t *testing.T) {
	v := newVolume(t)
	versions := []string{"unchanged", "changed", "used"}
	for _, version := range versions {
		v.update(v.file(version, version), version, "")
	}
	for _, version := range versions {
		v.must(os.Chtimes(filepath.Join(v.dir, version, ".source"), time.Time{}, time.Now().Add(-48*time.Hour)))
	}
	v.write("changed", "written")
	v.update(v.file("used", "used"), "used", "")
	v.update(v.file("new", "new"), "new", "written")
	if v.file("unchanged", "").Exists() || !v.file("used", "").Exists() {
		t.Error("the wrong version was removed")
	}
}

func TestEntriesOfAContainerAreNotTrusted(t *testing.T) {
	v := newVolume(t)
	outside := t.TempDir()
	v.must(os.Symlink(outside, filepath.Join(v.dir, "link")))
	_, err := v.file("link", "a").Update()
	if entries, _ := os.ReadDir(outside); err == nil || len(entries) > 0 {
		t.Errorf("the update has followed a symlink: %v", err)
	}
	v.must(os.MkdirAll(filepath.Join(v.dir, "1/f"), 0o755))
	v.must(syscall.Mkfifo(filepath.Join(v.dir, "1/.source"), 0o644))
	v.update(v.file("1", "a"), "a", "")
}
