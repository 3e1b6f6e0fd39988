//go:build root

package fetch_test

import (
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
	"github.com/musterhq/muster/internal/testing/gitserver"
)

func withDeployKey(t *testing.T, server *gitserver.Server, repository *gitserver.Repository) fetch.Remote {
	private, public, err := fetch.GenerateKey("shop")
	must(t, err)
	server.Authorize(public)
	r := remote(t, repository.SSHURL())
	r.PrivateKey = private
	r.KnownHosts = []byte(server.KnownHost(ssh.KeyAlgoED25519))
	return r
}

func TestSSHKeyTypes(t *testing.T) {
	server, repository := serve(t)
	r := remote(t, repository.SSHURL())
	scanned, err := fetch.ScanHostKeys(t.Context(), r.URL)
	if len(scanned) != len(gitserver.KeyTypes()) {
		t.Fatalf("scanned %v: %v", scanned, err)
	}
	for _, key := range scanned {
		if key.Line != server.KnownHost(key.Type) {
			t.Errorf("scanned %s, want %s", key.Line, server.KnownHost(key.Type))
		}
		private, public := server.NewKey(key.Type)
		server.Authorize(public)
		r.PrivateKey = private
		r.KnownHosts = []byte(key.Line)
		expectFiles(t, r, "", version("1"))
	}
}

func TestSSHPathsOverIPv6(t *testing.T) {
	server := gitserver.New(t, "::1")
	repository := server.Repository("it's a $shop!")
	repository.Commit("first", version("1"))
	r := withDeployKey(t, server, repository)
	for _, path := range []string{r.URL.Path, repository.GitDir, "it's a $shop!"} {
		r.URL.Path = path
		expectFiles(t, r, "", version("1"))
	}
}

func TestSSHFailures(t *testing.T) {
	server, repository := serve(t)
	r := withDeployKey(t, server, repository)
	expectOutages(t, server, r)
	r.URL = remote(t, server.Repository("empty").SSHURL()).URL
	expectFailure(t, r, "", fetch.Empty, "push a commit")
	r.URL.Path = "missing"
	expectFailure(t, r, "", fetch.NotFound, "does not appear to be a git repository")
	server.Authorize()
	expectFailure(t, r, "", fetch.Denied, "deploy key")
	server.RotateHostKeys()
	expectFailure(t, r, "", fetch.HostKeyChanged, "ssh-ed25519 SHA256:")
	server.Stop()
	_, err := fetch.ScanHostKeys(t.Context(), r.URL)
	expectError(t, err, fetch.Unreachable, r.URL.Host)
}
