//go:build e2e

package git_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/gitserver"
	"github.com/musterhq/muster/internal/testing/poll"
)

type files = gitserver.Files

// source is a Git source with a dedicated server and repository. Its methods end the test if a command fails.
type source struct {
	t       testing.TB
	cluster *harness.Cluster
	name    string
	// namespace is the default of kubectl. At first it equals the name.
	namespace  string
	server     *gitserver.Server
	repository *gitserver.Repository
	// printed has the output of all muster commands.
	printed harness.Buffer
}

// newSource serves an empty repository to a cluster's pods. It adds nothing to the cluster.
func newSource(t testing.TB, cluster *harness.Cluster, name string) *source {
	t.Helper()
	server := gitserver.New(t, fmt.Sprintf("10.89.%d.1", cluster.State(t).Index))
	return &source{t: t, cluster: cluster, name: name, namespace: name, server: server, repository: server.Repository(name)}
}

// sharedSource makes a test parallel, and returns a source for the shared cluster that is removed afterwards.
func sharedSource(t *testing.T, name string) *source {
	t.Helper()
	t.Parallel()
	s := newSource(t, sharedCluster(t), name)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.tryMuster("git", "status", s.name))
			t.Log(s.tryKubectl("get", "pods,pvc,events"))
			t.Log(s.tryKubectl("logs", "deployment/"+gitstatus.Name(s.name), "--tail=30"))
		}
		if _, err := s.tryMuster("git", "remove", s.name, "--yes"); err != nil && !t.Failed() {
			t.Error(err)
		}
		s.kubectl("delete", "namespace", s.namespace, "--ignore-not-found")
	})
	return s
}

// tryMuster returns both streams. Like tryKubectl, it also works in a cleanup.
func (s *source) tryMuster(args ...string) (string, error) {
	out, err := harness.Run(context.Background(), "", harness.Muster(), slices.Concat(args, []string{"--kubeconfig", s.cluster.Kubeconfig()})...)
	_, _ = io.WriteString(&s.printed, out)
	return out, err
}

func (s *source) muster(args ...string) string {
	s.t.Helper()
	out, err := s.tryMuster(args...)
	harness.Must(s.t, err)
	return out
}

func (s *source) tryKubectl(args ...string) (string, error) {
	return s.cluster.Kubectl(context.Background(), harness.OwnKubectl(), "", append([]string{"-n", s.namespace}, args...)...)
}

func (s *source) kubectl(args ...string) string {
	s.t.Helper()
	out, err := s.tryKubectl(args...)
	harness.Must(s.t, err)
	return strings.TrimSpace(out)
}

// file returns the path of a temporary file.
func (s *source) file(content string) string {
	path := filepath.Join(s.t.TempDir(), "file")
	harness.WriteFile(s.t, path, content)
	return path
}

// git runs a subcommand that waits for the runner.
func (s *source) git(verb string, args ...string) (string, error) {
	return s.tryMuster(append([]string{"git", verb, s.name, "--timeout", poll.Limit.String()}, args...)...)
}

func (s *source) mustGit(verb string, args ...string) string {
	s.t.Helper()
	out, err := s.git(verb, args...)
	harness.Must(s.t, err)
	return out
}

func (s *source) httpsFlags() []string {
	return []string{"--username", gitserver.Username, "--token-file", s.file(s.server.Token + "\n"), "--ca-file", s.file(string(s.server.CA))}
}

// add adds the source over HTTPS, and waits until it is deployed.
func (s *source) add(flags ...string) string {
	s.t.Helper()
	return s.mustGit("add", slices.Concat([]string{s.repository.HTTPSURL()}, s.httpsFlags(), flags)...)
}

func (s *source) sync(flags ...string) string {
	s.t.Helper()
	return s.mustGit("sync", flags...)
}

// syncFails expects a sync to fail with all of texts.
func (s *source) syncFails(texts ...string) {
	s.t.Helper()
	out, err := s.git("sync")
	if err == nil || strings.Contains(out, "timed out after") || strings.Contains(out, "is not running") {
		s.t.Fatalf("the runner has reported no failure:\n%s", out)
	}
	expectText(s.t, out, texts...)
}

// deploy commits and syncs, and returns the commit's ID.
func (s *source) deploy(changes files) string {
	s.t.Helper()
	commit := s.repository.Commit("change", changes)
	s.sync()
	return commit
}

func (s *source) status() gitstatus.Status {
	s.t.Helper()
	// The exit status describes the source, and not the output.
	out, failure := harness.Output(s.t.Context(), harness.Muster(), "git", "status", s.name, "-o", "json", "--kubeconfig", s.cluster.Kubeconfig())
	var result struct{ Status gitstatus.Status }
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		s.t.Fatal(errors.Join(failure, err))
	}
	return result.Status
}

// field returns the value at a JSONPath, such as ".spec.replicas".
func (s *source) field(object, path string) string {
	s.t.Helper()
	return s.kubectl("get", object, "-o", "jsonpath={"+path+"}")
}

func (s *source) expectField(object, path, want string) {
	s.t.Helper()
	if got := s.field(object, path); got != want {
		s.t.Fatalf("%s of %s is %q, want %q", path, object, got, want)
	}
}

func (s *source) expectAbsent(objects ...string) {
	s.t.Helper()
	found := s.kubectl(append([]string{"get", "--ignore-not-found", "-o", "name"}, objects...)...)
	if found != "" {
		s.t.Fatalf("unexpected objects: %s", found)
	}
}

// remember returns a check that the objects which `kubectl get` selects were not replaced, deleted or restarted.
func (s *source) remember(selection ...string) (expectSame func()) {
	s.t.Helper()
	const columns = "custom-columns=:.kind,:.metadata.name,:.metadata.uid,:.metadata.deletionTimestamp,:.status.containerStatuses[*].restartCount"
	args := append([]string{"get", "--no-headers", "-o", columns}, selection...)
	before := s.kubectl(args...)
	if before == "" {
		s.t.Fatalf("no object matches %v", selection)
	}
	return func() {
		s.t.Helper()
		if after := s.kubectl(args...); after != before {
			s.t.Fatalf("the objects have changed from\n%s\nto\n%s", before, after)
		}
	}
}

// expectHeld compares the objects that await `muster git prune`, as sorted KIND/NAME.
func (s *source) expectHeld(want ...string) {
	s.t.Helper()
	var got []string
	for _, target := range s.status().Targets {
		for _, held := range target.Held {
			got = append(got, held.Kind+"/"+held.Name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		s.t.Fatalf("held %v, want %v", got, want)
	}
}

// expectFailures expects each target to have failed with a text in its message.
func (s *source) expectFailures(texts map[string]string) {
	s.t.Helper()
	targets := s.status().Targets
	for path, text := range texts {
		target := targets[path]
		if target.Failure == nil || !strings.Contains(target.Failure.Message, text) {
			s.t.Errorf("target %s is %q with the failure %+v, want %q", path, target.State, target.Failure, text)
		}
	}
}

func expectText(t testing.TB, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Fatalf("no %q in\n%s", text, out)
		}
	}
}
