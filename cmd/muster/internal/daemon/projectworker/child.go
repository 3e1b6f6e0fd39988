package projectworker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"

	"google.golang.org/grpc/codes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/projecttask"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
)

// serverName is in the certificate of every server.
const serverName = "kubernetes.default.svc"

// ServeIfInvoked runs a request and exits, if Run has started this process.
func ServeIfInvoked() {
	if len(os.Args) != 2 || os.Args[1] != command {
		return
	}
	var o order
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		os.Exit(1)
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // It ends with the server.
		os.Exit(1)
	}()
	encoder := json.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr // Libraries print warnings.
	send := func(m message) { _ = encoder.Encode(m) }
	send(serve(o, send))
	os.Exit(0)
}

// serve returns the last message.
func serve(o order, send func(message)) message {
	debug.SetMemoryLimit(maxMemory * 3 / 4)
	dir, err := enter(o)
	if err != nil {
		return message{Done: true, Code: codeOf(err), Error: err.Error()}
	}
	send(message{})
	config := projecttask.Config{
		Access: accessOf(o),
		Dir:    dir,
		Send:   func(output *projectv1.TaskOutput) { send(message{Output: output}) },
	}
	if err := projecttask.Run(context.Background(), config, o.Task); err != nil {
		return message{Done: true, Code: codeOf(err), Error: config.Text(err.Error())}
	}
	return message{Done: true}
}

// enter writes the request's files, confines the process to them, and returns their directory.
func enter(o order) (string, error) {
	syscall.Umask(0o022) // The files' modes become those in the containers.
	root := filepath.Join(o.Dir, "root")
	// Messages shorten the project's directory to . and its parent to .., so both need names that no other path has.
	random := filepath.Base(o.Dir)
	name := filepath.Join("projects", random, random)
	if err := os.MkdirAll(filepath.Join(root, name), 0o755); err != nil {
		return "", err
	}
	if err := projecttask.Unpack(filepath.Join(root, name), o.Task.GetDeployCompose().GetInput()); err != nil {
		return "", err
	}
	if err := os.Chdir(root); err != nil {
		return "", err
	}
	if err := confine(!o.NoLandlock, o.GRPC.Port(), o.REST.Port()); err != nil {
		return "", fmt.Errorf("confine the worker process: %w", err)
	}
	if err := os.Chdir(name); err != nil {
		return "", err
	}
	return os.Getwd()
}

// accessOf reaches only the parent, because no other server knows the token.
func accessOf(o order) kubeconfig.Access {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(o.CA)
	return kubeconfig.Access{
		Server:     "https://" + o.REST.String(),
		ServerName: serverName,
		CA:         o.CA,
		Dial:       dialOnly(o.REST),
		ByToken: &sdk.Config{
			Servers: []string{o.GRPC.String()},
			TLS:     &tls.Config{RootCAs: roots, ServerName: serverName},
			Token:   func(context.Context) (string, error) { return o.Token, nil },
			Dialer:  dialOnly(o.GRPC),
		},
	}
}

func dialOnly(address netip.AddrPort) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address.String())
	}
}

func codeOf(err error) codes.Code {
	switch {
	case errors.Is(err, projecttask.ErrStale), errors.Is(err, revision.ErrConflict):
		return codes.Aborted
	case apierrors.IsForbidden(err):
		return codes.PermissionDenied
	}
	return codes.FailedPrecondition
}
