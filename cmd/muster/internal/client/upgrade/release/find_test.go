package release_test

import (
	"debug/elf"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/release"
)

func directory(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestFind(t *testing.T) {
	files := map[string]string{}
	for i, name := range []string{"muster_1.2.0_linux_amd64.tar.gz", "muster_1.2.0_amd64.deb", "muster_1.2.0_arm64.deb", "muster_1.2.0_darwin_arm64.tar.gz"} {
		files[name] = ""
		files["SHA256SUMS"] += fmt.Sprintf("sum%d  %s\n", i, name)
	}
	dir := directory(t, files)
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer server.Close()
	mixed := directory(t, map[string]string{"muster_1.2.0_amd64.deb": "", "muster_1.3.0_arm64.deb": ""})
	for _, test := range []struct{ location, architectures, want string }{
		{dir, "amd64 arm64", "[{/muster_1.2.0_linux_amd64.tar.gz sum0} {/muster_1.2.0_arm64.deb sum2}]"},
		{server.URL, "arm64", "[{/muster_1.2.0_arm64.deb sum2}]"},
		{dir + "/muster_1.2.0_amd64.deb", "arm64", "[{/muster_1.2.0_amd64.deb sum1}]"},
		{server.URL + "/muster_1.2.0_amd64.deb", "amd64", "[{/muster_1.2.0_amd64.deb sum1}]"},
		{server.URL + "/missing/", "amd64", "404"},
		{"http://files.invalid/", "amd64", "needs a checksum"},
		{mixed, "amd64", "several versions (1.2.0, 1.3.0)"},
		{directory(t, nil), "amd64", "no .tar.gz or .deb"},
		{directory(t, map[string]string{"muster": ""}), "amd64", "/muster }]"},
	} {
		sources, err := release.Find(t.Context(), release.Source{Location: test.location}, strings.Fields(test.architectures))
		got := strings.NewReplacer(dir, "", server.URL, "").Replace(fmt.Sprint(sources, err))
		if !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", test.location, got, test.want)
		}
	}
}

func TestOpenDeb(t *testing.T) {
	binary := program(t, elf.EM_AARCH64)
	member := func(name string, content []byte) string {
		return fmt.Sprintf("%-48s%-10d`\n%s%s", name, len(content), content, strings.Repeat("\n", len(content)%2))
	}
	deb := "!<arch>\n" + member("control.tar.gz", []byte("odd")) + member("data.tar.gz", archive(t, "./usr/libexec/muster/1.2.0/muster", binary))
	dir := directory(t, map[string]string{"whole": deb, "cut": deb[:70]})
	p, err := release.Open(t.Context(), filepath.Join(dir, "whole"), "")
	if err != nil || p.Arch != "arm64" || p.Size != int64(len(binary)) {
		t.Fatalf("got %+v, %v", p, err)
	}
	defer p.Close()
	if _, err := release.Open(t.Context(), filepath.Join(dir, "cut"), ""); err == nil {
		t.Error("a truncated package is accepted")
	}
}

// Version depends on the linker's layout, so this test links a program as the Makefile does.
func TestVersion(t *testing.T) {
	for _, test := range []struct{ module, stamp, want string }{
		{"github.com/musterhq/muster/cmd/muster", "-X main.Version=v1.2.3-rc.1+5.abc -X main.Commit=0123abcd", "v1.2.3-rc.1+5.abc"},
		{"github.com/musterhq/muster/cmd/muster", "-X main.Version=0123abcd -X main.Commit=0123abcd", "0123abcd"},
		{"github.com/musterhq/muster/cmd/muster", "", "does not state its version"},
		{"example.com/kubectl", "-X main.Version=v1.37.0", "not a Muster binary"},
	} {
		build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w "+test.stamp, "-o", "muster")
		build.Dir = directory(t, map[string]string{
			"go.mod":  "module " + test.module,
			"main.go": `package main; var Version, Commit, Other = "v0.0.0-dev", "unknown", "v9.9.9"; func main() { println(Version, Commit, Other) }`,
		})
		build.Env = append(os.Environ(), "GOOS=linux", "GOWORK=off")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		p, err := release.Open(t.Context(), filepath.Join(build.Dir, "muster"), "")
		if err != nil {
			t.Fatal(err)
		}
		got, err := p.Version()
		_ = p.Close()
		if got != test.want && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("got %q and %v, want %s", got, err, test.want)
		}
	}
}
