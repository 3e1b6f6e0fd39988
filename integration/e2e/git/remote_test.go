//go:build e2e

package git_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/poll"
)

// doco-cd#1621
func TestForcePushDeploysOverSSH(t *testing.T) {
	s := sharedSource(t, "force-push")
	first := s.repository.Commit("first", files{"deploy/all.yaml": configMap("kept", "1") + configMap("obsolete", "1")})
	out := s.mustGit("add", s.repository.SSHURL(), "--path=deploy", "--interval=1s", "--yes")
	s.syncFails("deploy key")
	s.server.Authorize(regexp.MustCompile(`(?m)^ssh-ed25519 AAAA.*`).FindString(out))
	s.sync()
	s.expectField("configmap/obsolete", ".data.value", "1")

	second := s.repository.ForcePush("rewritten", files{"deploy/all.yaml": configMap("kept", "2")})
	s.repository.Git("reflog", "expire", "--expire=all", "--all")
	s.repository.Git("prune")
	s.kubectl("wait", "--for=delete", "configmap/obsolete")
	s.expectField("configmap/kept", ".data.value", "2")

	poll.NoError(t, func() error {
		history := s.muster("history", "configmap/obsolete", "-n", s.namespace)
		for _, commit := range []string{first, second} {
			if !strings.Contains(history, gitstatus.ShortCommit(commit)) {
				return fmt.Errorf("the history does not name %s:\n%s", commit, history)
			}
		}
		return nil
	})
}

// portainer#13248
func TestFailedCloneStopsNothing(t *testing.T) {
	s := sharedSource(t, "failed-clone")
	s.repository.Commit("first", files{"compose.yaml": composeFile("web", "volumes: [./data:/data]")})
	s.add()
	expectSame := s.remember("deployments,pods,pvc", deployed)

	s.server.Stop()
	s.syncFails("cannot read from")
	s.server.Start()

	s.repository.Git("branch", "--move", "renamed")
	s.repository.Git("symbolic-ref", "HEAD", "refs/heads/main")
	s.syncFails("no default branch")

	// Without this blob, the server lists the commit and fails during the clone.
	commit := s.repository.Commit("second", files{"README.md": "shop"})
	blob := s.repository.Git("rev-parse", "HEAD:README.md")
	harness.Must(t, os.Remove(filepath.Join(s.repository.GitDir, "objects", blob[:2], blob[2:])))
	s.syncFails("corruption")
	expectSame()

	s.repository.Git("hash-object", "-w", "README.md")
	expectText(t, s.sync(), gitstatus.ShortCommit(commit))
	expectSame()
}
