package cli_test

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	// gitURL is never contacted, because only a runner uses an HTTPS URL.
	gitURL     = "https://git.invalid/shop.git"
	gitAddShop = "git add shop " + gitURL + " --wait=false"
	gitObject  = "muster-git-shop"
)

// gitFixture is an API server without controllers. Its methods concern the source shop in the namespace shop.
type gitFixture struct {
	t   *testing.T
	api *sdk.Client
}

func newGitFixture(t *testing.T) gitFixture {
	startServer(t)
	return gitFixture{t, client(t)}
}

func (f gitFixture) apply(text string) {
	prints(f.t, 0, "apply --force-conflicts -f "+gitFile(f.t, text))
}

func (f gitFixture) secret() *corev1.Secret {
	return succeeds(sdk.Get[*corev1.Secret](f.t.Context(), f.api, "shop", gitObject))
}

func (f gitFixture) configMap() *corev1.ConfigMap {
	return succeeds(sdk.Get[*corev1.ConfigMap](f.t.Context(), f.api, "shop", gitObject))
}

func (f gitFixture) settings() settings.Settings { return succeeds(settings.Of(f.configMap())) }

func (f gitFixture) requests() settings.Requests { return succeeds(settings.RequestsOf(f.configMap())) }

func (f gitFixture) setStatus(status gitstatus.Status) {
	patch := map[string]any{"data": succeeds(status.Data())}
	succeeds(sdk.MergePatch[*corev1.ConfigMap](f.t.Context(), f.api, "shop", gitstatus.StatusName("shop"), "", patch))
}

// withRunner runs commands while respond finishes each new request.
func (f gitFixture) withRunner(respond func(settings.Requests) gitstatus.Status, commands func()) {
	lastRequest := func() settings.Requests {
		configMap, err := sdk.Get[*corev1.ConfigMap](f.t.Context(), f.api, "shop", gitObject)
		if err != nil {
			return settings.Requests{}
		}
		return succeeds(settings.RequestsOf(configMap))
	}
	finished := lastRequest().ID
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	running.Go(func() {
		for wait.Sleep(ctx, 10*time.Millisecond) {
			request := lastRequest()
			if request.ID <= finished {
				continue
			}
			finished = request.ID
			status := respond(request)
			status.Accepted = finished
			status.Finished = finished
			f.setStatus(status)
		}
	})
	commands()
}

// labelled returns the objects of every kind that have a source's label.
func (f gitFixture) labelled() (names []string) {
	for _, kind := range succeeds(f.api.Kinds(f.t.Context())) {
		page, err := sdk.MetadataOf(f.api, kind.Type).List(f.t.Context(), sdk.ListOptions{LabelSelector: gitstatus.Label})
		if err != nil {
			continue // Reviews cannot be listed.
		}
		for _, item := range page.Items {
			names = append(names, kind.Kind+"/"+item.Name)
		}
	}
	return names
}

func gitStatusWith(target gitstatus.Target) gitstatus.Status {
	return gitstatus.Status{Commit: gitstatus.Commit{ID: "abcdef0123"}, Targets: map[string]gitstatus.Target{"deploy": target}}
}

func gitFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file.yaml")
	noError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func gitWithStdin(stdin, command string) (code int, output string) {
	var out bytes.Buffer
	root := cli.Command()
	root.SetIn(strings.NewReader(stdin))
	code = cli.Main(root, strings.Fields(command), &out, &out)
	return code, out.String()
}

type gitHostKey struct {
	signer              ssh.Signer
	public, fingerprint string
}

func newGitHostKey(t *testing.T) gitHostKey {
	private, public, err := fetch.GenerateKey("")
	noError(t, err)
	signer := succeeds(ssh.ParsePrivateKey(private))
	return gitHostKey{signer, strings.TrimSpace(public), ssh.FingerprintSHA256(signer.PublicKey())}
}

// serveHostKeys returns the URL of an SSH server that only shakes hands. Without keys, it closes each connection.
func serveHostKeys(t *testing.T, keys ...gitHostKey) string {
	config := &ssh.ServerConfig{NoClientAuth: true}
	for _, key := range keys {
		config.AddHostKey(key.signer)
	}
	listener := succeeds(net.Listen("tcp", "127.0.0.1:0"))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	t.Cleanup(func() { _ = listener.Close() })
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _, _, _ = ssh.NewServerConn(conn, config)
			_ = conn.Close()
		}
	})
	return "ssh://git@" + listener.Addr().String() + "/shop.git"
}
