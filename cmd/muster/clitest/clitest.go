// Package clitest runs muster commands inside a test's process, so that they can reach a simulated cluster in virtual time.
package clitest

import (
	"context"
	"net"
	"strings"
	"sync"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
)

// User replaces a kubeconfig.
type User struct {
	// Host is the address of a server with the default ports.
	Host    string
	KeyPair *pki.KeyPair
	Dial    func(ctx context.Context, address string) (net.Conn, error)
}

// Run runs one of the commands of cli.Subtree. It is safe for concurrent use.
func (u User) Run(ctx context.Context, stdin string, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx = cmdline.WithAccess(ctx, kubeconfig.Access{
		Server: "https://" + net.JoinHostPort(u.Host, "6443"), GRPC: []string{net.JoinHostPort(u.Host, "6442")},
		KeyPair: u.KeyPair, Dial: u.Dial,
	})
	var results, messages output
	root := cli.Subtree(args[0])
	root.SetArgs(args)
	root.SetIn(strings.NewReader(stdin))
	root.SetOut(&results)
	root.SetErr(&messages)
	command, err := root.ExecuteContextC(ctx)
	// Cobra keeps the commands in memory, and their context would keep the whole cluster.
	root.SetContext(context.Background())
	command.SetContext(context.Background())
	return results.String(), messages.String(), err
}

// output accepts concurrent writes, as a file does.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
