package projectworker_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/projectworker"
	"github.com/musterhq/muster/cmd/muster/internal/testcluster"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// TestMain starts one cluster with a simulated node, whose server runs this binary as its worker.
func TestMain(m *testing.M) {
	projectworker.ServeIfInvoked()
	probeIfInvoked()
	syscall.Umask(0o022) // The CLI's files must have the modes of the worker's files.
	options := testcluster.Options{Controllers: []string{"all"}, Scheduler: true, Nodes: 1, LoadBalancers: true, Logger: slog.New(slog.DiscardHandler)}
	options.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
	err := testcluster.Run(context.Background(), options, "", func(_ context.Context, path, _ string) error {
		if err := os.Setenv("KUBECONFIG", path); err != nil {
			return err
		}
		m.Run()
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var namespaces atomic.Int32

// user acts in a test's namespace.
type user struct {
	*testing.T
	namespace string
	api       *sdk.Client
	service   projectv1.ProjectServiceClient
}

func newAdmin(t *testing.T) user {
	u := user{T: t, namespace: fmt.Sprint("test-", namespaces.Add(1))}.connect("")
	must(sdk.Create(t.Context(), u.api, &corev1.Namespace{Name: u.namespace}))
	return u
}

func (u user) connect(impersonated string) user {
	access := must(kubeconfig.Load(""))
	access.Impersonate.User = impersonated
	u.api = must(sdk.Dial(access.Client()))
	u.Cleanup(func() { _ = u.api.Close() })
	u.service = projectv1.NewProjectServiceClient(u.api.Conn())
	return u
}

// with returns a user who has a ClusterRole in the namespace.
func (u user) with(role string) user {
	name := role + "-" + u.namespace
	must(sdk.Create(u.Context(), u.api, &rbacv1.RoleBinding{
		Namespace: u.namespace, Name: role,
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
		Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: "User", Name: name}},
	}))
	return u.connect(name)
}

// outcome is a whole stream.
type outcome struct {
	*projectv1.Result
	// text has all events and the error.
	text string
	err  error
}

func collect[R any](stream grpc.ServerStreamingClient[R], err error) (o outcome) {
	for err == nil {
		var response *R
		response, err = stream.Recv()
		event := any(response).(interface{ GetEvent() *projectv1.Event }).GetEvent()
		o.text += event.String() + "\n"
		if event.GetResult() != nil {
			o.Result = event.Result
		}
	}
	if !errors.Is(err, io.EOF) {
		o.err = err
		o.text += err.Error()
	}
	return o
}

func (u user) ok(o outcome) outcome {
	u.Helper()
	if o.err != nil {
		u.Fatal(o.text)
	}
	return o
}

func (u user) fails(o outcome, want string) outcome {
	u.Helper()
	if o.err == nil || !strings.Contains(o.err.Error(), want) {
		u.Fatalf("want an error with %q, got:\n%s", want, o.text)
	}
	return o
}

func (u user) deploy(input *projectv1.ComposeInput, dryRun bool) outcome {
	return collect(u.service.DeployCompose(u.Context(), &projectv1.DeployComposeRequest{Namespace: u.namespace, Input: input, DryRun: dryRun}))
}

// act acts on the project or source my-shop.
func (u user) act(kind projectv1.Kind, r *projectv1.ActRequest) outcome {
	r.Kind = kind
	r.Namespace = u.namespace
	r.Name = "my-shop"
	return collect(u.service.Act(u.Context(), r))
}

func (u user) input(kind projectv1.Kind) (*projectv1.GetInputResponse, error) {
	return u.service.GetInput(u.Context(), &projectv1.GetInputRequest{Kind: kind, Namespace: u.namespace, Name: "my-shop"})
}

// muster runs the CLI as the administrator, and returns its standard output.
func (u user) muster(command string) string {
	u.Helper()
	var out, errs bytes.Buffer
	if cli.Main(cli.Command(), strings.Fields(command+" -n "+u.namespace), &out, &errs) != 0 {
		u.Fatalf("%s: %s", command, &errs)
	}
	return out.String()
}

// untouchedAddress returns an address to which nothing may connect during the test.
func untouchedAddress(t *testing.T) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer listener.Close()
		if conn, err := listener.Accept(); err == nil {
			t.Error("the server has connected to an address from the request")
			_ = conn.Close()
		}
	}()
	t.Cleanup(func() {
		_ = listener.Close()
		<-done
	})
	return listener.Addr().String()
}
