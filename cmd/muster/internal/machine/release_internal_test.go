package machine

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	testDeb = "muster_1.2.0+2026.abc_amd64.deb"
	testRPM = "muster-1.2.0-rc.1-1.aarch64.rpm"
)

// writeRelease writes a release whose .rpm is damaged.
func writeRelease(t *testing.T, dir string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	sums := fmt.Sprintf("%x  %s\r\n%[1]x  %[3]s\n", sha256.Sum256([]byte("package")), testDeb, testRPM)
	for name, content := range map[string]string{sumsName: sums, scriptName: "true", testDeb: "package", testRPM: "pack"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRelease(t *testing.T) {
	dir := t.TempDir()
	writeRelease(t, dir)
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer server.Close()
	for _, location := range []string{dir, server.URL} {
		r, err := openRelease(t.Context(), location)
		if err != nil {
			t.Fatal(err)
		}
		for pattern, want := range map[string]string{`.*_amd64\.deb`: "v1.2.0+2026.abc", `.*\.rpm`: "v1.2.0-rc.1", `.*_arm64\.deb`: ""} {
			_, version, err := r.find(facts{pattern: pattern})
			if version != want {
				t.Errorf("%s: got %q, %v", pattern, version, err)
			}
		}
		if err := r.load(t.Context(), testDeb); err != nil {
			t.Error(err)
		}
		if err := r.load(t.Context(), testRPM); err == nil {
			t.Error("a damaged package is accepted")
		}
	}
	if _, err := openRelease(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "make machine") {
		t.Errorf("without a location: %v", err)
	}
}

func TestBuildSelectsArchitecturesAndRequiresVersion(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir)
	writeRelease(t, "build/packages")
	if err := os.WriteFile("make", []byte("#!/bin/sh\necho \"$@\" >>calls\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	r := run{Build: true, Stderr: io.Discard, checkoutVersion: "v1.2.0+2026.abc"}
	for _, architecture := range []string{"arm64", "amd64", "arm64"} {
		r.machines = append(r.machines, &machine{architecture: architecture, pattern: `.*\.deb`})
	}
	if err := r.loadPackages(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.cluster.versions = []string{"v1.1.0"}
	for _, r.Build = range []bool{true, false} {
		if err := r.loadPackages(t.Context()); err == nil {
			t.Errorf("build %t: another version is accepted", r.Build)
		}
	}
	r.cluster.versions = nil
	r.machines[0].version = "v1.1.0"
	if err := r.loadPackages(t.Context()); err == nil {
		t.Error("a stopped member gets another version")
	}
	calls, err := os.ReadFile("calls")
	if string(calls) != "package OUT=build/packages ARCH=arm64 amd64\n" {
		t.Errorf("got %q, %v", calls, err)
	}
}
