//go:build long

package git_test

import (
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/gitserver"
)

// flux2#5385
func TestAnySinglePinnedHostKeyWorks(t *testing.T) {
	s := sharedSource(t, "host-keys")
	private, public := s.server.NewKey("ssh-rsa")
	s.server.Authorize(public)
	for _, keyType := range gitserver.KeyTypes() {
		s.repository.Commit(keyType, files{"all.yaml": configMap("settings", keyType)})
		s.mustGit("add", s.repository.SSHURL(), "--ssh-key-file", s.file(string(private)), "--known-hosts-file", s.file(s.server.KnownHost(keyType)))
		s.expectField("configmap/settings", ".data.value", keyType)
	}

	s.server.RotateHostKeys()
	s.repository.Commit("after the rotation", files{"new.yaml": configMap("new", "1")})
	s.syncFails("has changed", "SHA256:")
	if out, err := s.git("add", s.repository.SSHURL(), "--yes"); err == nil {
		t.Fatalf("repeating the command has trusted a changed key:\n%s", out)
	}
	s.expectAbsent("configmap/new")
	s.mustGit("add", "--known-hosts-file", s.file(s.server.KnownHost("ssh-ed25519")))
	s.expectField("configmap/new", ".data.value", "1")
	expectNoCredentials(s, strings.Split(string(private), "\n")[15])
}

func TestPrivateCAWithAProxyRevealsNoCredential(t *testing.T) {
	s := sharedSource(t, "proxied")
	const (
		proxyPassword = "proxy-password-91d3"
		wrongToken    = "wrong-token-5be2"
		variable      = "database-password-07aa"
	)
	proxy := s.server.Proxy(proxyPassword)
	s.repository.Commit("first", files{"compose.yaml": composeFile("web", "environment: ['DATABASE=postgres://shop:${PASSWORD}@db']")})
	for _, step := range []struct {
		failure string
		args    []string
	}{
		{"password", []string{strings.Replace(s.repository.HTTPSURL(), "://", "://me:"+wrongToken+"@", 1)}},
		{"responded with 407", []string{s.repository.ProxiedURL(), "--proxy-file", s.file(strings.Replace(proxy, proxyPassword, wrongToken, 1))}},
		{"not trusted", []string{"--proxy-file", s.file(proxy)}},
		{"responded with 401", []string{"--ca-file", s.file(string(s.server.CA)), "--token-file", s.file(wrongToken)}},
	} {
		out, err := s.git("add", step.args...)
		if err == nil {
			t.Fatalf("no failure with %q:\n%s", step.failure, out)
		}
		expectText(t, out, step.failure)
	}
	s.mustGit("add", append(s.httpsFlags(), "--verbose", "--env-file", s.file("PASSWORD="+variable))...)
	expectText(t, s.shell("web", "echo $DATABASE"), variable)

	// Compose's error quotes the invalid value.
	s.repository.Commit("mistake", files{"compose.yaml": composeFile("web", "mem_limit: ${PASSWORD}")})
	s.syncFails("mem_limit")
	expectNoCredentials(s, s.server.Token, proxyPassword, wrongToken, variable)
}

// expectNoCredentials searches everything that a user might share, except Secrets.
func expectNoCredentials(s *source, credentials ...string) {
	s.t.Helper()
	_, _ = s.tryMuster("status") // It fails while there are problems.
	s.muster("git", "list", "-o", "json")
	s.muster("git", "status", s.name)
	places := map[string]string{
		"the output of commands": s.printed.String(),
		"the objects":            s.kubectl("get", "configmaps,deployments,pods,events", "-o", "json"),
		"the runner's log":       s.kubectl("logs", "deployment/"+gitstatus.Name(s.name)),
		"the history":            s.muster("history", "-n", s.namespace, "--controllers", "--limit=1000", "-o", "json"),
		"the Secret's history":   s.muster("history", "-n", s.namespace, "secret/"+gitstatus.Name(s.name)),
		"the settings' history":  s.muster("history", "-n", s.namespace, "configmap/"+gitstatus.Name(s.name)),
		"the support dump":       supportDump(s),
	}
	logs, err := filepath.Glob(filepath.Join(s.cluster.Dir, "*", "*.log"))
	if len(logs) == 0 {
		s.t.Fatalf("the cluster has no logs: %v", err)
	}
	for _, log := range logs {
		places[log] = harness.ReadFile(s.t, log)
	}
	for place, text := range places {
		for _, credential := range credentials {
			if reveals(text, credential) {
				s.t.Errorf("%s contains %s", place, credential)
			}
		}
	}
}

// reveals also finds a credential at any position within base64.
func reveals(text, credential string) bool {
	for shift := range 3 {
		encoded := base64.StdEncoding.EncodeToString([]byte(credential[shift:]))
		if strings.Contains(text, encoded[:len(encoded)-4]) {
			return true
		}
	}
	return strings.Contains(text, credential)
}

func supportDump(s *source) string {
	archive := filepath.Join(s.t.TempDir(), "dump.tar.gz")
	s.muster("support", "dump", archive)
	content := harness.MustOutput(s.t, "tar", "--extract", "--to-stdout", "--file", archive)
	expectText(s.t, content, gitstatus.Name(s.name))
	return content
}
