package unattended

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/sdk"
)

// Cluster is where a project is deployed.
type Cluster struct {
	// API writes the project's objects. State stores and checks the followed tags, which an undo must not rewind.
	API, State *sdk.Client
	// Config has the address and the token for the built-in registry.
	Config sdk.Config
	// Access reaches the files in volumes. OpenFiles is as in compose.Client.
	Access    kubeconfig.Access
	OpenFiles func(podexec.Container) containerfiles.Files
	// Namespace is "" for the project's default namespace.
	Namespace string
	// Force has Deploy make all followed tags due.
	Force bool
	// Request identifies the source and its commit in the application's record.
	Request revision.Request
	// Neighbours is as in compose.Source.
	Neighbours *compose.Neighbours
	// Progress may be nil.
	Progress io.Writer
}

// advice names what the user of a Git source can change.
var advice = compose.Advice{
	NameSetting: "name:",
	Uploader:    "the source's ServiceAccount",
}

// reporter logs the progress of one command, and collects its warnings for the source's status.
type reporter struct {
	report.Terminal
	warnings []report.Warning
}

// Warn implements report.Reporter.
func (r *reporter) Warn(w report.Warning) {
	switch {
	case w.Kind == report.UnlikeDocker:
		r.Terminal.Warn(w)
	case w.Kind == report.Replanned:
		r.Terminal.Warn(w)
		r.warnings = nil
	case !slices.Contains(r.warnings, w):
		r.warnings = append(r.warnings, w)
	}
}

// client returns the client for one command.
func (c Cluster) client(api *sdk.Client, name string) (*compose.Client, *reporter) {
	progress := cmp.Or(c.Progress, io.Discard)
	out := &reporter{Out: progress, Err: progress}
	return &compose.Client{
		API: api, Project: name, Namespace: c.namespaceOf(name),
		Access:    c.Access,
		OpenFiles: c.OpenFiles,
		Registry:  c.registry(),
		// A container's log may have credentials.
		LastLines: func(context.Context, string, string, string, bool) []string { return nil },
		Report:    report.To(out),
		Advice:    advice,
	}, out
}

func (c Cluster) namespaceOf(project string) string { return cmp.Or(c.Namespace, Namespace(project)) }

func (c Cluster) stateClient(name string) *compose.Client {
	client, _ := c.client(cmp.Or(c.State, c.API), name)
	return client
}

func (c Cluster) registry() (servers image.Servers) {
	transport := &http.Transport{TLSClientConfig: c.Config.TLS.Clone(), DisableKeepAlives: true}
	if transport.TLSClientConfig != nil {
		transport.TLSClientConfig.NextProtos = nil // They select gRPC.
	}
	for _, address := range c.Config.Servers {
		client := &http.Client{Transport: bearer{next: transport, host: address, token: c.Config.Token}}
		servers = append(servers, image.Target{Name: address, URL: "https://" + address, Client: client})
	}
	return servers
}

// bearer adds the current token to the requests for one host.
type bearer struct {
	next  http.RoundTripper
	host  string
	token func(context.Context) (string, error)
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.token == nil || r.URL.Host != b.host {
		return b.next.RoundTrip(r)
	}
	token, err := b.token(r.Context())
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	return b.next.RoundTrip(r)
}

// Exists reports whether a project has a deployed service.
func Exists(ctx context.Context, c Cluster, name string) (bool, error) {
	users, err := c.stateClient(name).TagUsers(ctx)
	return len(users) > 0, err
}
