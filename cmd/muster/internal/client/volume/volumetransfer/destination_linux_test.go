package volumetransfer_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumetransfer"
)

// obeyModes makes the test's thread subject to file modes, also for root. The thread ends with the test.
func obeyModes(t *testing.T) {
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&header, &sets[0]); err != nil {
		t.Fatal(err)
	}
	sets[0].Effective &^= 1 << unix.CAP_DAC_OVERRIDE
	if err := unix.Capset(&header, &sets[0]); err != nil {
		t.Fatal(err)
	}
}

func TestExportOfReadOnlyDirectories(t *testing.T) {
	var data bytes.Buffer
	w := tar.NewWriter(&data)
	for _, name := range []string{"./", "./sub/", "./sub/file"} {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o555}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	obeyModes(t)
	for _, taken := range []bool{false, true} {
		parent := t.TempDir()
		path := filepath.Join(parent, "out")
		to, err := volumetransfer.NewDestination(path, nil, false)
		if err != nil {
			t.Fatal(err)
		}
		in := bytes.NewReader(data.Bytes())
		_, err = to(t.Context(), readerFunc(func(p []byte) (int, error) {
			if taken { // The last step of the export fails.
				_ = os.MkdirAll(filepath.Join(path, "sub"), 0o700)
			}
			return in.Read(p)
		}))
		left, _ := os.ReadDir(parent)
		if info, _ := os.Stat(path); (err != nil) != taken || len(left) != 1 || (!taken && info.Mode().Perm() != 0o555) {
			t.Errorf("the export returned %v, and left %v", err, left)
		}
		if err := errors.Join(os.Chmod(path, 0o700), os.Chmod(filepath.Join(path, "sub"), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (read readerFunc) Read(p []byte) (int, error) { return read(p) }

func TestUnusableDestinationsFailEarly(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for path, want := range map[string]string{"": "is empty", missing + "/a.tar": "create it", missing + "/dir/": "create it"} {
		if _, err := volumetransfer.NewDestination(path, nil, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", path, err, want)
		}
	}
}
