package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/internal/text/columns"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

func newMember() *cobra.Command {
	c := withDefault(newMemberList, &cobra.Command{Use: "member", Short: "List and manage the cluster's servers"})
	c.AddCommand(newMemberRemove(), newMemberReplace(), newMemberPromote(), newMemberTransfer())
	return c
}

func newMemberList() *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List the servers with their Raft role and health",
		Long: `List the servers with their Raft role and health. The columns include:

  ROLE        leader, voter, non-voter or waiting; a second server is waiting, and
              becomes a voter when a third server joins
  CONTACT     time since the last contact between the server and the leader
  LAG         committed log entries that the server has not applied yet
  LEVEL       highest feature level that the server's version supports
  STATE HASH  hash of the server's state at the same log entry on all servers; the
              hashes must match, and a server that is far behind has none

For feature levels, see ` + "`muster upgrade confirm --help`" + `.`,
	}
	fetch := func(ctx context.Context, _ kubeconfig.Access, client *sdk.Client) (*clusterv1.ListMembersResponse, error) {
		return memberclient.List(ctx, clusterv1.NewClusterServiceClient(client.Conn()), true)
	}
	return showCommand(c, fetch, printMembers)
}

// printMembers prints the servers, followed by warnings about quorum and consistency.
func printMembers(out io.Writer, response *clusterv1.ListMembersResponse) error {
	led, voters, members := false, 0, response.GetMembers()
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "NAME\tROLE\tSTATE\tCONTACT\tLAG\tVERSION\tLEVEL\tSTATE HASH\tRAFT\tGRPC\tKUBERNETES")
	for _, m := range members {
		led = led || m.GetLeader()
		if m.GetVoter() {
			voters++
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.GetId(), memberclient.Role(m), orDash(memberclient.State(m)), contactOf(m), lagOf(m),
			orDash(m.GetVersion()), fmt.Sprint(m.GetLevel()), hashOf(m), m.GetRaftAddress(), orDash(m.GetApiAddress()), orDash(m.GetRestAddress()))
	}
	if !led {
		_, _ = fmt.Fprint(w, "\nThe cluster has no leader: reads and writes fail until a quorum (more than half) of the voters are running and connected.\n"+
			"If quorum is permanently lost, see `muster server recover --help`.\n")
	}
	if led && voters == 2 {
		_, _ = fmt.Fprint(w, "\nThe cluster has two voters and needs both: if either is down, reads and writes fail. Add a third server to tolerate one failure.\n")
	}
	for _, m := range members {
		if m.GetAwaitsThird() {
			_, _ = fmt.Fprintf(w, "\nServer %s is waiting for a third server. It serves requests, and becomes a voter when another server joins (`muster token create --role server`), because two voters cannot tolerate a failure.\n", m.GetId())
		}
	}
	if !stateHashesMatch(members) {
		_, _ = fmt.Fprintf(w, "\nThe servers' state differs at log entry %d. Save a backup from each (`muster backup save --server`), keep the servers\n"+
			"whose hashes match, and remove and rejoin the others: see `muster member remove --help`.\n", response.GetHashIndex())
	}
	if hint := memberclient.LevelHint(response); hint != "" {
		_, _ = fmt.Fprint(w, "\n"+hint)
	}
	return w.Flush()
}

// hashOf formats a server's state hash.
func hashOf(m *clusterv1.Member) string {
	if m.StateHash == nil {
		return "-"
	}
	return fmt.Sprintf("%016x", m.GetStateHash())
}

// stateHashesMatch reports whether all servers that reported a state hash reported the same one.
func stateHashesMatch(members []*clusterv1.Member) bool {
	var first *uint64
	for _, m := range members {
		if first == nil {
			first = m.StateHash
		}
		if m.StateHash != nil && m.GetStateHash() != *first {
			return false
		}
	}
	return true
}

func contactOf(m *clusterv1.Member) string {
	if m.GetLastContact() == nil {
		return "-"
	}
	contact := m.GetLastContact().AsDuration()
	if contact < time.Second {
		return contact.Round(time.Millisecond).String()
	}
	return contact.Round(time.Second).String()
}

func lagOf(m *clusterv1.Member) string {
	if m.Lag == nil {
		return "-"
	}
	return fmt.Sprint(m.GetLag())
}

func orDash(text string) string { return cmp.Or(text, "-") }

func newMemberTransfer() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:   "transfer [NAME]",
		Short: "Transfer leadership to a named server, or to the most up-to-date one",
		Example: `  muster member transfer server2

  # Move leadership away before maintenance on the leader
  muster member transfer`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			request := &clusterv1.TransferLeadershipRequest{}
			if len(args) > 0 {
				request.Id = args[0]
			}
			return flags.cluster(c.Context(), func(ctx context.Context, cluster clusterv1.ClusterServiceClient) error {
				response, err := cluster.TransferLeadership(ctx, request, grpc.WaitForReady(true))
				if err != nil {
					return grpccall.Wrap("transfer leadership", err)
				}
				_, err = fmt.Fprintf(c.OutOrStdout(), "server %s is the leader\n", response.GetId())
				return err
			})
		},
	}
	flags.Add(c)
	return c
}
