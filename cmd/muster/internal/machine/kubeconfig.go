package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/internal/text/shell"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// tunnelPort is the local port of the SSH tunnel in the manual.
const tunnelPort = 7443

// checkKubeconfig rejects a file that the cluster could not be added to.
func checkKubeconfig(path string) error {
	if _, err := clientcmd.LoadFromFile(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read kubeconfig %s: %w: repair the file, or choose another with --kubeconfig", path, err)
	}
	return nil
}

// parseCredentials takes only the cluster's name and the certificates from a machine's kubeconfig. Anything else
// could run a program or read a file on this computer.
func parseCredentials(content []byte) (kubeconfig.Access, error) {
	invalid := errors.New("the server returned no valid kubeconfig: run `muster doctor` there")
	config, err := clientcmd.Load(content)
	if err != nil || config.Contexts[config.CurrentContext] == nil {
		return kubeconfig.Access{}, invalid
	}
	current := config.Contexts[config.CurrentContext]
	cluster, user := config.Clusters[current.Cluster], config.AuthInfos[current.AuthInfo]
	if cluster == nil || user == nil {
		return kubeconfig.Access{}, invalid
	}
	pair, err := pki.NewKeyPair(user.ClientCertificateData, user.ClientKeyData, cluster.CertificateAuthorityData)
	if err != nil {
		return kubeconfig.Access{}, invalid
	}
	// Merge recognizes a cluster by any of its CAs, so an additional CA could replace another cluster's entry.
	trusted := pair.Trusted()
	if len(trusted) != 1 || pair.Leaf().CheckSignatureFrom(trusted[0]) != nil {
		return kubeconfig.Access{}, errors.New("the server's kubeconfig has a CA that did not sign its certificate: finish `muster rotate ca` first")
	}
	return kubeconfig.Access{Cluster: printable.Escape(current.Cluster), KeyPair: pair}, nil
}

// logIn gets an administrator's credentials from the first server, and reads the cluster's state.
func (r *run) logIn(ctx context.Context) error {
	m := r.first
	content, err := m.session.Query(ctx, shell.Join("muster", "kubeconfig", "--server-dir", m.serverDir, "--output", "-"))
	if err != nil {
		return fmt.Errorf("get a kubeconfig: %w", err)
	}
	r.access, err = parseCredentials(content)
	if err != nil {
		return err
	}
	hosts := []string{m.Settings[externalIPKey], m.sshHost}
	for _, address := range m.addresses {
		hosts = append(hosts, address.Addr().String())
	}
	for _, host := range hosts {
		r.access.GRPC = appendAddress(r.access.GRPC, host, memberaddr.RESTPort)
	}
	return r.readCluster(ctx)
}

func appendAddress(addresses []string, host string, port int) []string {
	address := memberaddr.Join(host, port)
	if host == "" || slices.Contains(addresses, address) {
		return addresses
	}
	return append(addresses, address)
}

// failoverPort returns the gRPC port only if the servers seem open to this computer. With that port in a kubeconfig,
// commands such as `muster image load` connect to every server.
func (r *run) failoverPort(ctx context.Context, host string) int {
	if r.tunnel != nil || slices.ContainsFunc(r.machines, func(m *machine) bool { return m.Role != Node && m.opensFirewall }) {
		return memberaddr.RESTPort
	}
	responses := endpoints.Certificates(ctx, r.access, []string{memberaddr.Join(host, memberaddr.GRPCPort)})
	if len(responses) == 0 {
		return memberaddr.RESTPort
	}
	return memberaddr.GRPCPort
}

// mergeKubeconfig adds the cluster to the user's kubeconfig, and says how to use it.
func (r *run) mergeKubeconfig(ctx context.Context, path string) (advice string, err error) {
	_, certificate, err := endpoints.Discover(ctx, clusterv1.NewClusterServiceClient(r.client.Conn()))
	if err != nil {
		return "", err
	}
	address := memberaddr.Join("localhost", tunnelPort)
	if r.tunnel == nil {
		address = memberaddr.Join(endpoints.Host("https://"+r.client.Server()), memberaddr.RESTPort)
	}
	access := endpoints.Through(r.access, "https://"+address, certificate)
	// Commands fail over to these addresses, and `muster machine add` reaches them through a new machine.
	port := r.failoverPort(ctx, endpoints.Host(access.Server))
	servers := slices.Clone(r.cluster.peers)
	for _, m := range r.machines {
		servers = append(servers, m.peer())
	}
	for _, p := range servers {
		for _, host := range []netip.Addr{p.external, p.address} {
			if p.server && host.IsValid() {
				access.GRPC = appendAddress(access.GRPC, host.String(), port)
			}
		}
	}
	merged, err := kubeconfig.Merge(path, access)
	if err != nil {
		return "", err
	}
	advice = fmt.Sprintf("The current context of %s is now %q.\n", path, merged.Context)
	if r.tunnel != nil {
		command := r.SSH.TunnelCommand(r.first.Destination, fmt.Sprintf("%d:localhost:%d", tunnelPort, memberaddr.RESTPort))
		advice += "This computer cannot reach the server's port 6443. Before you use kubectl or muster, open a tunnel:\n  " + command + "\n"
	}
	return advice, nil
}
