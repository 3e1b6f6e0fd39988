//go:build root

package containerd_test

import (
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd"
)

func TestStandaloneLogWriter(t *testing.T) {
	d := startDaemon(t)
	importBusybox(t, d.runtime(t))
	self, err := os.Executable()
	must(t, err)
	works := "#!/bin/sh\n: >\"$0.ran\"\nexec '" + self + "' \"$@\"\n"
	for uid, test := range map[string]struct {
		program         string
		mountFlags      uintptr
		runs, failsOnce bool
	}{
		"works":   {program: works, runs: true},
		"noexec":  {program: works, mountFlags: unix.MS_NOEXEC},
		"invalid": {program: "not a program", failsOnce: true},
		"exits":   {program: "#!/bin/sh\n", failsOnce: true},
	} {
		t.Run(uid, func(t *testing.T) {
			dir := filepath.Join(d.dir, uid)
			must(t, os.Mkdir(dir, 0o700))
			must(t, unix.Mount("tmpfs", dir, "tmpfs", test.mountFlags, "mode=700"))
			t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
			r, err := containerd.New(containerd.Config{
				Address: d.socket(), StateDir: dir, LogWriter: []string{self, "container-log"}, StandaloneLogWriter: gzipped(t, test.program),
			})
			must(t, err)
			defer r.Close()
			sandbox(t, r, uid)
			cfg := runtime.ContainerConfig{Name: "main", Command: script("echo once"), LogPath: dir + "/log"}
			cfg.Image, err = r.Image(t.Context(), "busybox")
			must(t, err)
			if _, err := r.CreateAndStart(t.Context(), uid, cfg); (err != nil) != test.failsOnce {
				t.Errorf("the first start returned %v", err)
			}
			if got := output(t, r, uid, cfg); got != "once\n" {
				t.Errorf("the log is %q", got)
			}
			if _, err := os.Stat(dir + "/log-writer/muster.ran"); (err == nil) != test.runs {
				t.Errorf("the standalone writer ran: %t", err == nil)
			}
			must(t, r.RemoveSandbox(t.Context(), uid))
		})
	}
}

func gzipped(t *testing.T, content string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	_, err := io.WriteString(w, content)
	must(t, errors.Join(err, w.Close()))
	return out.String()
}
