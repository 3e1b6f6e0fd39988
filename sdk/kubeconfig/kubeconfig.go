// Package kubeconfig builds an sdk.Config from a kubeconfig file or from a pod's service account.
package kubeconfig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/musterhq/muster/sdk"
)

const (
	// Extension is the name of the kubeconfig cluster extension in which Muster lists the servers' gRPC
	// addresses. kubectl ignores it.
	Extension = "github.com/musterhq/muster"
	grpcPort  = "6442"
)

// Load returns the configuration of a kubeconfig's current context, for [sdk.Dial]. If path is empty, it
// uses $KUBECONFIG or else ~/.kube/config.
func Load(path string) (sdk.Config, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = path
	raw, err := rules.Load()
	if err != nil {
		return sdk.Config{}, fmt.Errorf("read kubeconfig: %w", err)
	}
	return Context(raw, "")
}

// Context is like [Load] for a named context of a parsed kubeconfig. An empty name means the current
// context.
func Context(raw *clientcmdapi.Config, name string) (sdk.Config, error) {
	name = cmp.Or(name, raw.CurrentContext)
	config, err := clientcmd.NewDefaultClientConfig(*raw, &clientcmd.ConfigOverrides{CurrentContext: name}).ClientConfig()
	if err != nil {
		return sdk.Config{}, fmt.Errorf("read kubeconfig: %w", err)
	}
	if config.AuthProvider != nil || config.Username != "" {
		return sdk.Config{}, errors.New("read kubeconfig: the user needs a client certificate, a token or an exec plugin; passwords and auth-provider are not supported")
	}
	cluster := raw.Clusters[raw.Contexts[name].Cluster]
	servers, err := Addresses(cluster)
	if err != nil {
		return sdk.Config{}, fmt.Errorf("read kubeconfig: %w", err)
	}
	dial, err := Proxy(cluster)
	if err != nil {
		return sdk.Config{}, fmt.Errorf("read kubeconfig: %w", err)
	}
	tls, err := rest.TLSConfigFor(config)
	if err != nil {
		return sdk.Config{}, fmt.Errorf("read kubeconfig: %w", err)
	}
	tls.NextProtos = []string{sdk.ALPN, "h2"} // a load balancer or tunnel may forward to the REST port
	return sdk.Config{Servers: servers, TLS: tls, Dialer: dial, Token: token(config), Impersonate: sdk.Impersonate{
		User: config.Impersonate.UserName, Groups: config.Impersonate.Groups, UID: config.Impersonate.UID, Extra: config.Impersonate.Extra,
	}}, nil
}

// InCluster returns the configuration for a program that runs in a pod, using the pod's service account.
func InCluster() (sdk.Config, error) {
	config, err := rest.InClusterConfig()
	if errors.Is(err, rest.ErrNotInCluster) {
		return sdk.Config{}, errors.New("cannot load in-cluster configuration: not running in a pod")
	} else if err != nil {
		return sdk.Config{}, fmt.Errorf("read the pod's service account: %w", err)
	}
	tls, err := rest.TLSConfigFor(config)
	if err != nil {
		return sdk.Config{}, fmt.Errorf("read the pod's service account: %w", err)
	}
	if config.CAFile != "" {
		verifyWithCAFile(tls, config.CAFile, os.Getenv("KUBERNETES_SERVICE_HOST"))
	}
	tls.NextProtos = []string{sdk.ALPN, "h2"} // the kubernetes Service forwards to the REST port
	return sdk.Config{Servers: []string{strings.TrimPrefix(config.Host, "https://")}, TLS: tls, Token: token(config)}, nil
}

// Servers is the content of Extension.
type Servers struct {
	GRPC []string `json:"grpc"`
}

// Addresses returns the gRPC addresses in a cluster's [Extension]. Without the extension, it returns the
// API server's host with the default gRPC port.
func Addresses(cluster *clientcmdapi.Cluster) ([]string, error) {
	if unknown, ok := cluster.Extensions[Extension].(*runtime.Unknown); ok {
		var content Servers
		if err := json.Unmarshal(unknown.Raw, &content); err != nil {
			return nil, fmt.Errorf("extension %s: %w", Extension, err)
		}
		if len(content.GRPC) > 0 {
			return content.GRPC, nil
		}
	}
	server, err := url.Parse(cluster.Server)
	if err != nil {
		return nil, fmt.Errorf("server %q: %w", cluster.Server, err)
	}
	return []string{net.JoinHostPort(server.Hostname(), grpcPort)}, nil
}

// token returns the source of bearer tokens. A token file is reread for each call, because it may be
// rotated.
func token(config *rest.Config) func(context.Context) (string, error) {
	switch {
	case config.BearerTokenFile != "":
		return func(context.Context) (string, error) {
			content, err := os.ReadFile(config.BearerTokenFile)
			return strings.TrimSpace(string(content)), err
		}
	case config.BearerToken != "":
		return func(context.Context) (string, error) { return config.BearerToken, nil }
	case config.ExecProvider != nil:
		return func(ctx context.Context) (string, error) { return pluginToken(ctx, config) }
	}
	return nil
}
