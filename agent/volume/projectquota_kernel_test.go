//go:build vm

package volume_test

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/projectquota"
)

// disk is an empty ext4 of 8 MiB:
// mke2fs -t ext4 -b 1024 -O quota,project,^has_journal -E quotatype=usrquota:prjquota
//
//go:embed testdata/ext4.img.gz
var disk []byte

func run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

// mounted is a file system that has quotas, if they are switched on.
func mounted(t *testing.T, options string) string {
	t.Helper()
	packed, err := gzip.NewReader(bytes.NewReader(disk))
	if err != nil {
		t.Fatal(err)
	}
	image, err := io.ReadAll(packed)
	if err != nil {
		t.Fatal(err)
	}
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(file, image, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, module := range []string{"loop", "ext4", "quota_v2"} {
		run(t, "modprobe", module)
	}
	run(t, "mount", "-t", "ext4", "-o", "loop,"+options, file, dir)
	t.Cleanup(func() { run(t, "umount", dir) })
	return dir
}

func fill(name string, size int) error { return os.WriteFile(name, make([]byte, size), 0o600) }

func TestProjectQuota(t *testing.T) {
	dir := mounted(t, "prjquota")
	if err := projectquota.Check(dir); err != nil {
		t.Fatalf("no quotas: %v", err)
	}
	a, b := filepath.Join(dir, "a"), filepath.Join(dir, "b")
	for _, one := range []string{a, b} {
		if err := errors.Join(os.Mkdir(one, 0o755), projectquota.Limit(one, 1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	// Root may exceed limits while it has CAP_SYS_RESOURCE, which containers do not get.
	dropped := func(write func() error) (err error) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			err = withoutResource(write)
		}()
		<-done
		return err
	}
	if err := dropped(func() error { return fill(filepath.Join(a, "small"), 800<<10) }); err != nil {
		t.Errorf("what fits: %v", err)
	}
	if err := dropped(func() error { return fill(filepath.Join(a, "large"), 800<<10) }); !errors.Is(err, unix.EDQUOT) && !errors.Is(err, unix.ENOSPC) {
		t.Errorf("what does not fit: %v", err)
	}
	if err := dropped(func() error { return fill(filepath.Join(b, "other"), 800<<10) }); err != nil {
		t.Errorf("another directory is held to the same limit: %v", err)
	}
	if err := projectquota.Limit(a, 3<<20); err != nil {
		t.Fatal(err)
	}
	if err := dropped(func() error { return fill(filepath.Join(a, "large"), 800<<10) }); err != nil {
		t.Errorf("after it has grown: %v", err)
	}
	used, err := projectquota.Usage(a)
	if err != nil || used.Limit != 3<<20 || used.Bytes < 1600<<10 || used.Bytes > 1700<<10 || used.Files != 3 {
		t.Errorf("measured %+v, %v", used, err)
	}
}

func TestWithoutProjectQuotas(t *testing.T) {
	dir := mounted(t, "noquota")
	if err := projectquota.Limit(dir, 1<<20); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %v", err)
	}
	if _, err := projectquota.Usage(dir); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %v", err)
	}
}
