//go:build long

// Package install_test installs Muster from a Git repository, as a user without a checkout would.
package install_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

const module = "github.com/musterhq/muster"

// outside is an empty directory and an environment in which go finds the module in the
// repository of this checkout, and all other modules among those that are here already.
type outside struct {
	dir, commit string
	env         []string
}

func newOutside(t *testing.T) *outside {
	t.Helper()
	dir := harness.ShortTempDir(t)
	o := &outside{dir: dir}
	o.commit = strings.TrimSpace(o.run(t, harness.Root(), "git", "rev-parse", "HEAD"))
	cache := strings.TrimSpace(o.run(t, dir, "go", "env", "GOMODCACHE"))
	flags := strings.TrimSpace(o.run(t, harness.Root(), "scripts/goflags"))
	o.env = []string{
		"GOMODCACHE=" + filepath.Join(dir, "modules"), "GOPROXY=file://" + filepath.Join(cache, "cache", "download"),
		"GOPRIVATE=" + module, "GONOSUMDB=*", "GOWORK=off", "GOFLAGS=-modcacherw " + flags, "CGO_ENABLED=0", "GOBIN=" + dir,
		"GIT_CONFIG_COUNT=2", "GIT_CONFIG_KEY_0=url.file://" + harness.Root() + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		"GIT_CONFIG_KEY_1=safe.directory", "GIT_CONFIG_VALUE_1=*",
	}
	return o
}

func (o *outside) run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), o.env...)
	var complaint strings.Builder
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, complaint.String())
	}
	return string(out)
}

func TestMain(m *testing.M) { harness.Main(m) }

func TestFromGit(t *testing.T) {
	o := newOutside(t)
	o.run(t, o.dir, "go", "install", module+"/cmd/muster@"+o.commit)
	muster := filepath.Join(o.dir, "muster")
	if v := o.run(t, o.dir, muster, "version"); !strings.Contains(v, o.commit[:12]) {
		t.Errorf("muster version: %q, want it to name commit %s", v, o.commit[:12])
	}

	cluster := harness.NewClusterOf(t, muster, 1, 1, harness.OwnNames())
	if err := cluster.LoadImages(t.Context()); err != nil {
		t.Fatal(err)
	}
	kubectl := func(args ...string) string {
		t.Helper()
		out, err := cluster.Kubectl(t.Context(), harness.OwnKubectl(), "", args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	kubectl("apply", "-f", filepath.Join(harness.Root(), "deploy", "examples"))
	kubectl("rollout", "status", "deployment/whoami-deployment")

	program := filepath.Join(o.dir, "program")
	if err := os.CopyFS(program, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(program, "main.go.txt"), filepath.Join(program, "main.go")); err != nil {
		t.Fatal(err)
	}
	o.run(t, program, "go", "mod", "init", "example.com/pods")
	o.run(t, program, "go", "get", module+"/sdk@"+o.commit)
	o.run(t, program, "go", "get", ".")
	o.env = append(o.env, "KUBECONFIG="+cluster.Kubeconfig())
	pods := o.run(t, program, "go", "run", ".")
	if n := len(regexp.MustCompile(`(?m)^default whoami-deployment-\S+ Running$`).FindAllString(pods, -1)); n != 3 {
		t.Errorf("the program lists %d running pods of the Deployment, want 3:\n%s", n, pods)
	}
}
