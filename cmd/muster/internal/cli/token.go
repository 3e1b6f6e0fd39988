package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/membership/join"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// joinRoles maps the values of --role to certificate roles.
var joinRoles = map[string]clusterv1.CertificateRole{
	"node":               clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE,
	"server":             clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER,
	"scheduler":          clusterv1.CertificateRole_CERTIFICATE_ROLE_SCHEDULER,
	"controller-manager": clusterv1.CertificateRole_CERTIFICATE_ROLE_CONTROLLER_MANAGER,
}

// tokenFile is the name of the files that --out-dir writes.
const tokenFile = "token"

var tokenSignature = durable.Signature{Type: "join token", Text: join.TokenPrefix}

func newToken() *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "Create, list and revoke join tokens and user tokens"}
	c.AddCommand(newTokenCreate(), newTokenUser(), newTokenList(), newTokenRevoke(), newTokenExportDiscovery())
	return c
}

func newTokenCreate() *cobra.Command {
	var flags accessFlags
	var ttl time.Duration
	var roles, nodes []string
	var dir string
	c := &cobra.Command{
		Use:   "create",
		Short: "Create a join token for new machines",
		Long: `Create a join token, which is all that a new machine needs to join the cluster. Until
the token expires, any number of machines can use it to get a certificate for one of
the token's roles. By default, a token admits only nodes.

A token with --role server admits servers and nodes, and expires after an hour by
default. Protect it like the CA key, which every server holds.

A token does not let a machine take the name of an existing node, unless the machine
has that node's key. If a node's key is lost or damaged, create a token with --node.
The node then keeps its pods, and its old certificate is revoked.`,
		Example: `  # Create a token, and use it on a new node
  muster token create --ttl 1h
  muster agent --join TOKEN

  # Create a token, and use it on an additional server
  muster token create --role server
  muster server --join TOKEN

  # Readmit a node that has lost its key
  muster token create --node worker3

  # Write one token file per role
  muster token create --role node --role scheduler --out-dir tokens
  muster scheduler --join-file tokens/scheduler/token`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			wanted, err := certificateRoles(roles)
			if c.Flags().Changed("ttl") {
				err = errors.Join(err, checkTTL(ttl))
			}
			if err != nil {
				return err
			}
			if dir != "" && len(wanted) == 0 {
				return cmdline.UsageError(errors.New("--out-dir requires --role"))
			}
			return flags.cluster(c.Context(), func(ctx context.Context, cluster clusterv1.ClusterServiceClient) error {
				creator := tokenCreator{cluster: cluster, ttl: ttl, nodes: nodes, c: c}
				if dir != "" {
					return creator.write(ctx, dir, roles, wanted)
				}
				return creator.print(ctx, withNodeRole(wanted))
			})
		},
	}
	flags.Add(c)
	c.Flags().DurationVar(&ttl, "ttl", 0, "how long the token is valid (default: 24h, or 1h if it admits servers)")
	c.Flags().StringSliceVar(&roles, "role", nil, "`ROLES` that can join with the token: node, server, scheduler or controller-manager (default: node)")
	c.Flags().StringSliceVar(&nodes, "node", nil, "admit only the nodes with these `NAMES`, even if they exist and the machine does not have their key")
	c.Flags().StringVar(&dir, "out-dir", "", "write one token per role to `DIR`/ROLE/token for use with --join-file, instead of printing a token")
	return c
}

// checkTTL rejects a TTL under one second, which the cluster would read as zero and default to a day.
func checkTTL(ttl time.Duration) error {
	if ttl < time.Second {
		return cmdline.UsageError(fmt.Errorf("--ttl %v: must be at least one second, such as 8h", ttl))
	}
	return nil
}

func certificateRoles(names []string) ([]clusterv1.CertificateRole, error) {
	var out []clusterv1.CertificateRole
	for _, name := range names {
		role, ok := joinRoles[name]
		if !ok {
			return nil, cmdline.UsageError(fmt.Errorf("role %q: choose node, server, scheduler or controller-manager", name))
		}
		out = append(out, role)
	}
	return out, nil
}

// withNodeRole adds the role node where it is implied. It is the default.
// A machine that joins as a server usually runs a node too, and could issue that certificate itself.
func withNodeRole(roles []clusterv1.CertificateRole) []clusterv1.CertificateRole {
	isImplied := len(roles) == 0 || slices.Contains(roles, joinRoles["server"])
	if isImplied && !slices.Contains(roles, joinRoles["node"]) {
		return slices.Insert(roles, 0, joinRoles["node"])
	}
	return roles
}

// tokenCreator requests join tokens from the cluster.
type tokenCreator struct {
	cluster clusterv1.ClusterServiceClient
	ttl     time.Duration
	nodes   []string
	c       *cobra.Command
}

func (m tokenCreator) make(ctx context.Context, roles []clusterv1.CertificateRole) (*clusterv1.CreateTokenResponse, error) {
	response, err := m.cluster.CreateToken(ctx, &clusterv1.CreateTokenRequest{Roles: roles, Nodes: m.nodes, TtlSeconds: int64(m.ttl / time.Second)})
	if err != nil {
		return nil, grpccall.Wrap("create token", err)
	}
	return response, nil
}

func (m tokenCreator) print(ctx context.Context, roles []clusterv1.CertificateRole) error {
	made, err := m.make(ctx, roles)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(m.c.ErrOrStderr(), "# expires %s\n", made.GetExpires().AsTime().Local().Format(time.RFC1123))
	_, err = fmt.Fprintln(m.c.OutOrStdout(), made.GetToken())
	return err
}

// write creates one token per role. Each file is readable only by its owner and has its own directory, which
// can be shared with the machines of that role alone.
func (m tokenCreator) write(ctx context.Context, dir string, names []string, roles []clusterv1.CertificateRole) error {
	for _, name := range names { // before any token is created
		if err := tokenSignature.CheckReplace(filepath.Join(dir, name, tokenFile)); err != nil {
			return fmt.Errorf("--out-dir: %w", err)
		}
	}
	for i, role := range roles {
		made, err := m.make(ctx, []clusterv1.CertificateRole{role})
		if err != nil {
			return err
		}
		path := filepath.Join(dir, names[i], tokenFile)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return fmt.Errorf("--out-dir: %w", err)
		}
		if err := durable.ReplaceFile(path, []byte(made.GetToken()+"\n"), 0o600); err != nil {
			return fmt.Errorf("write token: %w", err)
		}
		_, _ = fmt.Fprintf(m.c.ErrOrStderr(), "%s  expires %s\n", path, made.GetExpires().AsTime().Local().Format(time.RFC1123))
	}
	return nil
}
