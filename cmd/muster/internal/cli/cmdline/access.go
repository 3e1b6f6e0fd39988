package cmdline

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
)

// AccessFlags select a kubeconfig and a context, like kubectl's flags.
type AccessFlags struct {
	Kubeconfig, Context string
	command             *cobra.Command // the command that the flags were added to
	NeedsCertificate    bool           // reject a bearer token
	// KeepServer disables the failover from a slow server, which would end a stream that cannot be resumed.
	KeepServer bool
}

// Add adds the flags to c.
func (f *AccessFlags) Add(c *cobra.Command) {
	f.command = c
	c.Flags().StringVar(&f.Kubeconfig, "kubeconfig", "", "path to the kubeconfig `FILE` (default: $KUBECONFIG, then ~/.kube/config, then the kubeconfig of a server on this machine, then the pod's service account)")
	c.Flags().StringVar(&f.Context, "context", "", "`NAME` of the kubeconfig context to use (default: the current context)")
}

// AccessFlagsOf returns the flags that Add has added to c, for callers that have only the command.
func AccessFlagsOf(c *cobra.Command) AccessFlags {
	kubeconfig, _ := c.Flags().GetString("kubeconfig")
	context, _ := c.Flags().GetString("context")
	return AccessFlags{Kubeconfig: kubeconfig, Context: context, command: c}
}

type accessKey struct{}

// WithAccess returns a context whose commands use access in place of a kubeconfig. No file can describe the network of
// a simulated cluster.
func WithAccess(ctx context.Context, access kubeconfig.Access) context.Context {
	return context.WithValue(ctx, accessKey{}, access)
}

// Load reads the selected kubeconfig.
func (f *AccessFlags) Load() (kubeconfig.Access, error) {
	if f.command != nil && f.command.Context() != nil {
		if access, ok := f.command.Context().Value(accessKey{}).(kubeconfig.Access); ok {
			return access, nil
		}
	}
	if f.NeedsCertificate {
		return kubeconfig.LoadContext(f.Kubeconfig, f.Context)
	}
	return kubeconfig.LoadUser(f.Kubeconfig, f.Context)
}

// AddNamespaceFlag adds --namespace. As with kubectl, it defaults to the kubeconfig's namespace.
func AddNamespaceFlag(c *cobra.Command, to *string) {
	c.Flags().StringVarP(to, "namespace", "n", "", "`NAMESPACE` to work in (default: the namespace of the kubeconfig context or of the pod, or \"default\")")
}

// Connect returns a gRPC client for the kubeconfig's user. It warns about an expiring certificate or a slow
// connection.
func (f *AccessFlags) Connect() (kubeconfig.Access, *sdk.Client, error) {
	access, client, err := f.Dial()
	if err == nil {
		f.warnExpiring(access)
		f.ReportWaiting(access, client.Server)
	}
	return access, client, err
}

// Dial is Connect without the warnings.
func (f *AccessFlags) Dial() (kubeconfig.Access, *sdk.Client, error) {
	access, err := f.Load()
	if err != nil {
		return kubeconfig.Access{}, nil, err
	}
	client, err := f.DialTo(access)
	return access, client, err
}

// DialTo returns a gRPC client for access.
func (f *AccessFlags) DialTo(access kubeconfig.Access) (*sdk.Client, error) {
	if err := access.CheckDates(); err != nil {
		return nil, err
	}
	config := endpoints.WithLocalFallback(access).Client()
	if config.Token != nil { // Log in first: an interactive login takes longer than a call's timeout.
		if _, err := config.Token(f.command.Context()); err != nil {
			return nil, fmt.Errorf("log in: %w", err)
		}
	}
	if f.KeepServer {
		config.ProbeInterval = -1
	}
	config.UserAgent = clientinfo.NewCommand(config.UserAgent)
	config.StatsHandler = callTracerFor(f.command)
	if watch := f.Follow(access); watch != nil {
		config.Answered = watch.Answered
	}
	return sdk.Dial(config)
}

// ReportWaiting prints the servers' addresses if no connection is established within grpccall.NoticeAfter.
func (f *AccessFlags) ReportWaiting(access kubeconfig.Access, inUse func() string) {
	ctx, out := f.command.Context(), f.command.ErrOrStderr()
	go func() {
		if wait.Sleep(ctx, grpccall.NoticeAfter) && inUse() == "" {
			_, _ = fmt.Fprintf(out, "waiting for a response from %s\n", strings.Join(access.GRPC, " or "))
		}
	}()
}

// warnExpiring warns if the kubeconfig's certificate expires soon, and will not be renewed automatically.
func (f *AccessFlags) warnExpiring(access kubeconfig.Access) {
	if f.Follow(access).Renews() {
		return
	}
	if now := time.Now(); access.KeyPair != nil && pki.NeedsExpiryWarning(access.KeyPair.Leaf(), now) {
		_, _ = fmt.Fprintf(f.command.ErrOrStderr(), "Warning: the certificate in %s %s: run `muster certificate renew`\n", access.File, pki.DescribeExpiry(access.KeyPair.Leaf().NotAfter, now))
	}
}
