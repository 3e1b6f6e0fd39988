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
	"github.com/musterhq/muster/cmd/muster/internal/client/access/follow"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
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
	invalid := errors.New("the server returned no valid kubeconfig: run `muster machine doctor` for it")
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

func (r *run) opensServerFirewall() bool {
	return slices.ContainsFunc(r.machines, func(m *machine) bool { return m.Role != Node && m.opensFirewall })
}

// failoverPort returns the gRPC port only if the servers seem open to this computer. With that port in a kubeconfig,
// commands such as `muster image load` connect to every server.
func (r *run) failoverPort(ctx context.Context, host string) int {
	if r.tunnel != nil || r.opensServerFirewall() {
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
	members, certificate, err := endpoints.Discover(ctx, clusterv1.NewClusterServiceClient(r.client.Conn()))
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
	access, kept := withOwnAddress(path, access, members)
	merged, err := kubeconfig.Merge(path, access)
	if err != nil {
		return "", err
	}
	written, err := kubeconfig.LoadContext(path, merged.Context)
	if err != nil {
		return "", err
	}
	r.access.Entry = written.Entry
	if err := r.rememberLogins(nil); err != nil {
		return "", err
	}
	advice = fmt.Sprintf("The current context of %s is now %q.\n", path, merged.Context)
	if r.tunnel != nil && !kept {
		command := tunnelCommand(r.SSH, r.first.Destination)
		advice += "This computer cannot reach the server's port 6443. Before you use kubectl or muster, open a tunnel:\n  " + command + "\n"
	}
	return advice, nil
}

func tunnelCommand(client ssh.Client, destination string) string {
	return client.TunnelCommand(destination, fmt.Sprintf("%d:localhost:%d", tunnelPort, memberaddr.RESTPort))
}

// withOwnAddress keeps the load balancer through which the kubeconfig already reaches the cluster.
func withOwnAddress(path string, access kubeconfig.Access, members []*clusterv1.Member) (_ kubeconfig.Access, kept bool) {
	old, err := kubeconfig.LoadContext(path, "")
	if err != nil || !pki.Related(old.CAPEM(), access.CAPEM()) || !follow.HasOwnAddress(old.Entry, members) {
		return access, false
	}
	access.Server, access.ServerName = old.Server, old.ServerName
	if len(old.GRPC) == 1 && "https://"+old.GRPC[0] == old.Server {
		access.GRPC = old.GRPC
	}
	return access, true
}

// updateKubeconfig writes the current servers and the logins of the run's machines to the kubeconfig, and forgets the
// logins of removed machines. Call it after servers have joined or left. A failure is only a warning.
func (r *run) updateKubeconfig(ctx context.Context, removed ...string) {
	err := r.rememberLogins(removed)
	if err == nil {
		err = follow.Refresh(ctx, r.access, r.client, r.opensServerFirewall())
	}
	if err != nil && ctx.Err() == nil {
		r.warn(fmt.Sprintf("the kubeconfig may not list the current servers: %v", err))
	}
}

func (r *run) rememberLogins(removed []string) error {
	if err := login.Forget(r.access, removed...); err != nil {
		return err
	}
	destinations := map[string]string{}
	for _, m := range r.machines {
		if m.Name != "" && !slices.Contains(removed, m.Name) {
			destinations[m.Name] = m.Destination
		}
	}
	return login.Remember(r.access, r.SSH, destinations)
}
