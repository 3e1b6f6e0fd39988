// Package scripts_test runs the scripts behind the make targets, with fake system programs.
package scripts_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Debian's containerd and runc conflict with Docker's package containerd.io, so apt would uninstall Docker.
func TestSetupKeepsTheContainerdOfAnotherPackage(t *testing.T) {
	fakes := t.TempDir()
	for name, script := range map[string]string{
		"containerd": "true",
		"runc":       "true",
		"dpkg-query": `case $3 in containerd | runc) exit 1 ;; *) printf installed ;; esac`,
		"apt-get":    `echo "unexpected: apt-get $*"; exit 1`,
	} {
		if err := os.WriteFile(filepath.Join(fakes, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", fakes+string(os.PathListSeparator)+os.Getenv("PATH"))
	out, err := exec.CommandContext(t.Context(), "../../scripts/setup", "@cluster").CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("setup returned %v, and printed %q; want it to install nothing", err, out)
	}
}
