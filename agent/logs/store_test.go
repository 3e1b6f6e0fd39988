package logs_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/logs"
)

const containerID = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

// put writes what a container's log writer would write.
func put(t *testing.T, path string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(path), 0o640)); err != nil {
		t.Fatal(err)
	}
}

// files lists what is in a directory, links with what they lead to.
func files(t *testing.T, dir string) []string {
	t.Helper()
	var out []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name := strings.TrimPrefix(path, dir+"/")
		if target, err := os.Readlink(path); err == nil {
			name += " -> " + strings.TrimPrefix(target, dir+"/")
		}
		out = append(out, name)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestLogsLieWhereCollectorsLook(t *testing.T) {
	dir := t.TempDir()
	s := logs.Store{Dir: dir + "/agent/logs", Public: dir + "/var/log"}
	p := logs.Pod{Namespace: "ns", Name: "web", UID: "u1"}
	put(t, dir+"/var/log/pods/ns_web_u2/main/0.log") // another agent's, or a kubelet's
	for range 2 {
		if err := errors.Join(s.Prepare(p), s.Link(p, "main", containerID, 0)); err != nil {
			t.Fatal(err)
		}
	}
	put(t, s.Path(p, "main", 0))
	want := []string{
		"agent/logs/ns_web_u1 -> var/log/pods/ns_web_u1",
		"var/log/containers/web_ns_main-" + containerID + ".log -> var/log/pods/ns_web_u1/main/0.log",
		"var/log/pods/ns_web_u1/main/0.log", "var/log/pods/ns_web_u2/main/0.log",
	}
	if got := files(t, dir); !slices.Equal(got, want) {
		t.Errorf("there are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	// The released version finds them by this path.
	if path, err := logs.Instance(dir+"/agent/logs/ns_web_u1/main", false); err != nil || path != s.Path(p, "main", 0) {
		t.Errorf("found %s, %v", path, err)
	}
	if err := s.Remove("u1"); err != nil {
		t.Fatal(err)
	}
	if got := files(t, dir); !slices.Equal(got, want[3:]) {
		t.Errorf("after the removal there are %v", got)
	}
}

// A pod that the released version started has its logs in the agent's directory.
func TestLogsOfTheReleasedVersionAreFound(t *testing.T) {
	dir := t.TempDir()
	s := logs.Store{Dir: dir + "/agent/logs", Public: dir + "/var/log"}
	p := logs.Pod{Namespace: "ns", Name: "web", UID: "u1"}
	put(t, dir+"/agent/logs/ns_web_u1/main/0.log")
	if err := errors.Join(s.Adopt(), s.Adopt(), s.Prepare(p)); err != nil {
		t.Fatal(err)
	}
	put(t, s.Path(p, "main", 1))
	for _, path := range []string{"agent/logs/ns_web_u1/main/0.log", "var/log/pods/ns_web_u1/main/0.log", "var/log/pods/ns_web_u1/main/1.log"} {
		if _, err := os.Stat(filepath.Join(dir, path)); err != nil {
			t.Error(err)
		}
	}
	if err := s.Remove("u1"); err != nil {
		t.Fatal(err)
	}
	if got := files(t, dir); len(got) > 0 {
		t.Errorf("after the removal there are %v", got)
	}
}

func TestLongNamesOfLinksAreCut(t *testing.T) {
	s := logs.Store{Dir: t.TempDir(), Public: t.TempDir()}
	p := logs.Pod{Namespace: "ns", Name: strings.Repeat("x", 200), UID: "u1"}
	if err := errors.Join(s.Prepare(p), s.Link(p, "main", containerID, 0)); err != nil {
		t.Fatal(err)
	}
	if err := s.Unlink(p, "main", containerID); err != nil {
		t.Fatal(err)
	}
	if got := files(t, s.Public); len(got) > 0 {
		t.Errorf("left %v", got)
	}
}

// The released version removes the link to a pod's logs only.
func TestLogsThatTheReleasedVersionLeftAreFound(t *testing.T) {
	dir := t.TempDir()
	s := logs.Store{Dir: dir + "/agent/logs", Public: dir + "/var/log"}
	p := logs.Pod{Namespace: "ns", Name: "web", UID: "u1"}
	if err := s.Prepare(p); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setxattr(dir, "user.test", nil, 0); err != nil {
		t.Skipf("set TMPDIR to a file system with extended attributes: %v", err)
	}
	put(t, s.Path(p, "main", 0))
	put(t, dir+"/var/log/pods/ns_web_u2/main/0.log") // another's
	if err := errors.Join(os.RemoveAll(dir+"/agent/logs/ns_web_u1"), s.Adopt()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadDir(s.Dir); err != nil || len(got) != 1 || got[0].Name() != "ns_web_u1" {
		t.Errorf("found %v, %v", got, err)
	}
}
