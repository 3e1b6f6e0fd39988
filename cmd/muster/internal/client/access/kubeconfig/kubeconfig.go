// Package kubeconfig reads, writes and merges the kubeconfig files that kubectl and muster commands use.
package kubeconfig

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	sdkconfig "github.com/musterhq/muster/sdk/kubeconfig"
)

// Access is a resolved kubeconfig context: a cluster and its credentials.
type Access struct {
	// Cluster names the context.
	Cluster string
	// File that the user was read from.
	File string
	// Server is the Kubernetes API address, https://host:port.
	Server string
	// ServerName is the TLS server name; empty for the host of Server.
	ServerName string
	// GRPC addresses of the servers, host:port.
	GRPC []string
	// KeyPair of the user, with the cluster's CA.
	KeyPair *pki.KeyPair
	// ByToken is the client configuration for a user with a bearer token instead of a certificate. In that
	// case CA is the cluster's CA and KeyPair is nil. Only LoadUser sets it.
	ByToken *sdk.Config
	CA      []byte
	// Namespace is the default namespace for commands. Write and Merge ignore it.
	Namespace string
	// Impersonate is the user to act as. Dial, if not nil, connects through a proxy. Write and Merge ignore both.
	Impersonate sdk.Impersonate
	Dial        sdkconfig.Dialer
	// Entry is the cluster entry that the context was read from. It is nil unless Muster wrote that entry. Write and
	// Merge ignore it.
	Entry *Entry
}

// Client returns the sdk.Dial configuration for muster commands.
func (a Access) Client() sdk.Config {
	if a.ByToken != nil {
		config := *a.ByToken
		config.UserAgent = "muster"
		config.FirstConnectTimeout = -1
		return config
	}
	// The address may be a load balancer or tunnel that forwards to port 6443.
	return sdk.Config{
		Servers: a.GRPC, TLS: a.KeyPair.PeerTLS(pki.IsServer, sdk.ALPN, "h2"), UserAgent: "muster",
		Dialer: a.Dial, Impersonate: a.Impersonate, FirstConnectTimeout: -1,
	}
}

// CAPEM returns the cluster's CA certificates.
func (a Access) CAPEM() []byte {
	if a.KeyPair != nil {
		return a.KeyPair.CAPEM()
	}
	return a.CA
}

// Verify checks that the cluster's CA issued a certificate to a user or a member.
func (a Access) Verify(leaf *x509.Certificate) error {
	bundle, err := pki.ParseBundle(a.CAPEM())
	if err != nil {
		return fmt.Errorf("read the CA of %s: %w", a.File, err)
	}
	return bundle.Verify(leaf)
}

// newFileRemedy is the remedy for a kubeconfig whose certificate is unusable.
const newFileRemedy = "on a server, `sudo muster kubeconfig --server-dir /var/lib/muster/server --output FILE` writes a new kubeconfig"

// CheckDates returns an error if the user's certificate or its CA has expired or is not valid yet.
func (a Access) CheckDates() error {
	if a.KeyPair == nil {
		return nil
	}
	if err := a.KeyPair.CheckDates(); err != nil {
		return fmt.Errorf("kubeconfig %s cannot be used: %w: check the clock; if it is correct, %s", a.File, err, newFileRemedy)
	}
	return nil
}

// Write writes a kubeconfig with mode 0600, replacing any existing file. Use Merge for a user's file.
func Write(path string, a Access) error {
	config, err := a.config()
	if err != nil {
		return fmt.Errorf("write kubeconfig: %w", err)
	}
	content, err := clientcmd.Write(*config)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700) // usually a server's data directory
	}
	if err == nil {
		err = durable.ReplaceFile(path, content, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write kubeconfig: %w", err)
	}
	return nil
}

// WriteToken writes a kubeconfig for a's cluster that authenticates with a bearer token.
func WriteToken(path string, a Access, user, token string) error {
	cluster, err := a.cluster()
	if err != nil {
		return fmt.Errorf("write kubeconfig: %w", err)
	}
	config := clientcmdapi.NewConfig()
	config.Clusters[a.Cluster] = cluster
	config.AuthInfos[user] = &clientcmdapi.AuthInfo{Token: token}
	config.Contexts[a.Cluster] = &clientcmdapi.Context{Cluster: a.Cluster, AuthInfo: user}
	config.CurrentContext = a.Cluster
	if err := clientcmd.WriteToFile(*config, path); err != nil {
		return fmt.Errorf("write kubeconfig: %w", err)
	}
	return nil
}

// Print writes a kubeconfig that contains only a.
func Print(out io.Writer, a Access) error {
	config, err := a.config()
	if err != nil {
		return fmt.Errorf("print kubeconfig: %w", err)
	}
	content, err := clientcmd.Write(*config)
	if err != nil {
		return fmt.Errorf("print kubeconfig: %w", err)
	}
	_, err = out.Write(content)
	return err
}

// user returns the name of the user entry.
func (a Access) user() string { return a.KeyPair.Identity().User }

// cluster returns the cluster entry.
func (a Access) cluster() (*clientcmdapi.Cluster, error) {
	cluster := &clientcmdapi.Cluster{CertificateAuthorityData: a.CAPEM()}
	return cluster, Record{Server: a.Server, ServerName: a.ServerName, GRPC: a.GRPC}.storeIn(cluster)
}

// config returns a kubeconfig that contains only a.
func (a Access) config() (*clientcmdapi.Config, error) {
	cluster, err := a.cluster()
	if err != nil {
		return nil, err
	}
	config := clientcmdapi.NewConfig()
	config.Clusters[a.Cluster] = cluster
	config.AuthInfos[a.user()] = &clientcmdapi.AuthInfo{ClientCertificateData: a.KeyPair.CertificatePEM(), ClientKeyData: portableKey(a.KeyPair.KeyPEM())}
	config.Contexts[a.Cluster] = &clientcmdapi.Context{Cluster: a.Cluster, AuthInfo: a.user()}
	config.CurrentContext = a.Cluster
	return config, nil
}

// serverFile is the admin kubeconfig of a server with the default data directory.
const serverFile = "/var/lib/muster/server/kubeconfig"

// Load reads the current context from the first of: path, $KUBECONFIG, ~/.kube/config, and the local server's
// admin kubeconfig. Multiple files are merged as in kubectl.
func Load(path string) (Access, error) { return LoadContext(path, "") }

// LoadContext reads the named context, or the current one if name is empty.
func LoadContext(path, name string) (Access, error) {
	a, err := load(path, name, serverFile)
	if err == nil && a.KeyPair == nil {
		return Access{}, errors.New("your user has a bearer token, but this command needs a client certificate: use a kubeconfig from `muster kubeconfig` or from a server")
	}
	return a, err
}

// LoadUser is like LoadContext, but also accepts a user with a bearer token. Without a kubeconfig, it uses the
// pod's service account.
func LoadUser(path, name string) (Access, error) { return load(path, name, serverFile) }

func load(path, name, serverFile string) (Access, error) {
	config, files, err := loadFiles(path, serverFile)
	if errors.Is(err, ErrNoFile) && usesServiceAccount(path, name) {
		return inCluster(serviceAccountDir, sdkconfig.InCluster)
	}
	if err != nil {
		return Access{}, err
	}
	a, err := access(config, name)
	if err != nil {
		return Access{}, fmt.Errorf("read kubeconfig %s: %w", files, err)
	}
	a.Entry = entryOf(config, cmp.Or(name, config.CurrentContext))
	return a, nil
}

// loadFiles reads the files that Load uses, and returns their names.
func loadFiles(path, serverFile string) (config *clientcmdapi.Config, files string, err error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = path
	files = path
	if path == "" {
		files = strings.Join(rules.GetLoadingPrecedence(), string(filepath.ListSeparator))
	}
	config, err = rules.Load()
	if errors.Is(err, os.ErrNotExist) || (err == nil && reflect.DeepEqual(config, clientcmdapi.NewConfig())) {
		_, missing := os.Stat(serverFile)
		if missing == nil && path == "" && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == "" {
			return loadFiles(serverFile, "")
		}
		return nil, files, noFile(files, missing)
	}
	if err != nil {
		return nil, files, readError(files, err)
	}
	return config, files, nil
}

// readError adds a remedy to a load error. clientcmd keeps only the text of the cause.
func readError(files string, err error) error {
	remedy := "; " + newFileRemedy
	if strings.Contains(err.Error(), syscall.EACCES.Error()) {
		remedy = ": try with sudo, or use your own kubeconfig (root can create one with `muster kubeconfig --output FILE`)"
	}
	return fmt.Errorf("read kubeconfig %s: %w%s", files, err, remedy)
}

// ErrNoFile begins the error for a kubeconfig that is missing or empty.
var ErrNoFile = errors.New("no kubeconfig at")

// noFile explains where to get a kubeconfig. server is the error for the local server's kubeconfig.
func noFile(files string, server error) error {
	if errors.Is(server, os.ErrPermission) {
		return fmt.Errorf("%w %s, and only root can read the local server's kubeconfig: try with sudo, or specify one with --kubeconfig or KUBECONFIG", ErrNoFile, files)
	}
	return fmt.Errorf("%w %s: specify one with --kubeconfig or KUBECONFIG (each server has a file named kubeconfig in its data directory)", ErrNoFile, files)
}

// access resolves the named context, or the current one if name is empty.
func access(config *clientcmdapi.Config, name string) (Access, error) {
	name = cmp.Or(name, config.CurrentContext)
	context, ok := config.Contexts[name]
	if !ok {
		return Access{}, noContext(config, name)
	}
	cluster, user := config.Clusters[context.Cluster], config.AuthInfos[context.AuthInfo]
	if cluster == nil || user == nil {
		return Access{}, fmt.Errorf("context %q refers to a cluster or user that does not exist", name)
	}
	caPEM, err := content(cluster.CertificateAuthorityData, cluster.CertificateAuthority)
	if err != nil {
		return Access{}, err
	}
	if user.Token != "" || user.TokenFile != "" || (user.Exec != nil && user.ClientCertificate == "" && len(user.ClientCertificateData) == 0) {
		return accessByToken(config, name, caPEM)
	}
	certPEM, err := content(user.ClientCertificateData, user.ClientCertificate)
	if err != nil {
		return Access{}, err
	}
	keyPEM, err := content(user.ClientKeyData, user.ClientKey)
	if err != nil {
		return Access{}, err
	}
	pair, err := pki.NewKeyPair(certPEM, keyPEM, caPEM)
	if err != nil {
		return Access{}, fmt.Errorf("user %q (a client certificate is needed): %w; %s", context.AuthInfo, err, newFileRemedy)
	}
	grpc, err := sdkconfig.Addresses(cluster)
	if err != nil {
		return Access{}, err
	}
	dial, err := sdkconfig.Proxy(cluster)
	if err != nil {
		return Access{}, err
	}
	return Access{
		Cluster: context.Cluster, Server: cluster.Server, ServerName: cluster.TLSServerName, GRPC: grpc, KeyPair: pair, File: user.LocationOfOrigin,
		Namespace: cmp.Or(context.Namespace, metav1.NamespaceDefault), Dial: dial,
		Impersonate: sdk.Impersonate{User: user.Impersonate, UID: user.ImpersonateUID, Groups: user.ImpersonateGroups, Extra: user.ImpersonateUserExtra},
	}, nil
}

func accessByToken(config *clientcmdapi.Config, name string, ca []byte) (Access, error) {
	client, err := sdkconfig.Context(config, name)
	if err != nil {
		return Access{}, err
	}
	context := config.Contexts[name]
	cluster := config.Clusters[context.Cluster]
	return Access{
		Cluster: context.Cluster, Server: cluster.Server, ServerName: cluster.TLSServerName, GRPC: client.Servers, ByToken: &client, CA: ca,
		Namespace: cmp.Or(context.Namespace, metav1.NamespaceDefault), Dial: client.Dialer, Impersonate: client.Impersonate,
		File: config.AuthInfos[context.AuthInfo].LocationOfOrigin,
	}, nil
}

// noContext returns an error that lists the available contexts.
func noContext(config *clientcmdapi.Config, name string) error {
	there := slices.Sorted(maps.Keys(config.Contexts))
	switch {
	case len(there) == 0:
		return errors.New("the file has no contexts: `muster kubeconfig` writes one, and `kubectl config` edits them")
	case name == "":
		return fmt.Errorf("no current context is set: use --context, or set one with `kubectl config use-context`; available contexts: %s", strings.Join(there, ", "))
	}
	return fmt.Errorf("no context %q; available contexts: %s", name, strings.Join(there, ", "))
}

// Contexts returns the context names that LoadContext accepts.
func Contexts(path string) []string {
	config, _, err := loadFiles(path, serverFile)
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(config.Contexts))
}

func content(data []byte, file string) ([]byte, error) {
	if len(data) > 0 || file == "" {
		return data, nil
	}
	return os.ReadFile(file)
}
