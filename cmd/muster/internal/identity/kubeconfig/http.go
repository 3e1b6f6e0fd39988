package kubeconfig

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"k8s.io/client-go/rest"
)

// HTTPClient returns a client for requests to a.Server as a's user. A user with a bearer token logs in first.
func (a Access) HTTPClient(ctx context.Context) (*http.Client, error) {
	config, err := a.RESTConfig(ctx)
	if err != nil {
		return nil, err
	}
	return rest.HTTPClientFor(config)
}

// RESTConfig is HTTPClient for callers that need another transport.
func (a Access) RESTConfig(ctx context.Context) (*rest.Config, error) {
	config := &rest.Config{
		Host:            a.Server,
		TLSClientConfig: rest.TLSClientConfig{ServerName: a.ServerName, CAData: a.CA},
		Proxy:           http.ProxyURL(nil), // The command's gRPC calls reach the server directly too.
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
	var err error
	if config.BearerToken, err = a.ByToken.Token(ctx); err != nil {
		return nil, fmt.Errorf("log in: %w", err)
	}
	return config, nil
}
