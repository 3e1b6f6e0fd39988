package kubeconfig

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// HTTPClient returns a client for requests to a.Server as a's user. A user with a bearer token logs in first. If that
// server is not ready, the client connects to another server in a.GRPC.
func (a Access) HTTPClient(ctx context.Context) (*http.Client, error) {
	config, err := a.RESTConfig(ctx)
	if err != nil {
		return nil, err
	}
	return rest.HTTPClientFor(config)
}

// RESTConfig is HTTPClient for callers that need another transport.
func (a Access) RESTConfig(ctx context.Context) (*rest.Config, error) {
	config, err := a.configForServer(ctx)
	if err != nil {
		return nil, err
	}
	return a.withReadyServer(ctx, config), nil
}

func (a Access) configForServer(ctx context.Context) (*rest.Config, error) {
	config := &rest.Config{
		Host:       a.Server,
		ServerName: a.ServerName, CAData: a.CA,
		Proxy: http.ProxyURL(nil), // The command's gRPC calls reach the server directly too.
		Impersonate: rest.ImpersonationConfig{
			UserName: a.Impersonate.User, UID: a.Impersonate.UID, Groups: a.Impersonate.Groups, Extra: a.Impersonate.Extra,
		},
	}
	if a.Dial != nil {
		config.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { return a.Dial(ctx, address) }
	}
	if a.ByToken == nil {
		config.CAData, config.CertData, config.KeyData = a.KeyPair.CAPEM(), a.KeyPair.CertificatePEM(), a.KeyPair.KeyPEM()
		return config, nil
	}
	if _, err := a.ByToken.Token(ctx); err != nil {
		return nil, fmt.Errorf("log in: %w", err)
	}
	server, err := url.Parse(a.Server)
	if err != nil {
		return nil, err
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return bearer{next, server, a.ByToken.Token} })
	return config, nil
}

// bearer gets the token for each request, because a pod's token is rotated while a command runs.
type bearer struct {
	next   http.RoundTripper
	server *url.URL
	token  func(context.Context) (string, error)
}

// RoundTrip implements http.RoundTripper.
func (b bearer) RoundTrip(request *http.Request) (*http.Response, error) {
	// The registry's client also tries unencrypted HTTP at a private address.
	if request.URL.Scheme != b.server.Scheme || request.URL.Hostname() != b.server.Hostname() {
		return b.next.RoundTrip(request)
	}
	token, err := b.token(request.Context())
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, fmt.Errorf("log in: %w", err)
	}
	request = request.Clone(request.Context())
	request.Header.Set("Authorization", "Bearer "+token)
	return b.next.RoundTrip(request)
}

// CloseIdleConnections is called by http.Client.
func (b bearer) CloseIdleConnections() { utilnet.CloseIdleConnectionsFor(b.next) }
