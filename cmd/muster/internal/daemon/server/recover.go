package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver"
)

// ConfirmRecovery is the flag with which the user accepts possible data loss.
const ConfirmRecovery = "yes-i-know-that-writes-may-be-lost"

// Recover makes the stopped server in dataDir the only member of its cluster. Unless confirmed, it only
// describes the consequences.
func Recover(ctx context.Context, out io.Writer, dataDir string, keys apiserver.KeyFiles, confirmed bool) error {
	dir, err := filepath.Abs(dataDir)
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	m, err := join.LoadMembership(dir)
	if err != nil {
		return fmt.Errorf("recover: no server data in %s: %w", dir, err)
	}
	stopped := apiserver.Stopped{Name: m.Name, ClusterID: m.ClusterID, DataDir: dir, KeyFiles: keys}
	remains, err := stopped.Inspect()
	if err != nil {
		return err
	}
	if err := checkNoLeader(ctx, dir, m, remains); err != nil {
		return err
	}
	printRecoveryPlan(out, m.Name, remains)
	if !confirmed {
		return fmt.Errorf("nothing was changed; to continue, add --%s", ConfirmRecovery)
	}
	backup := filepath.Join(dir, apiserver.RecoveryCopy+time.Now().UTC().Format("20060102T150405.000"))
	remains, err = stopped.Recover(backup)
	if err != nil {
		return err
	}
	failpoint.Hit("server/recover/data")
	// The former peers belong to the old epoch and must not be contacted.
	m.Epoch, m.Entered, m.Bootstrap, m.APIAddresses, m.GossipAddresses = remains.Epoch, true, false, nil, nil
	if err := m.Save(dir); err != nil {
		return err
	}
	failpoint.Hit("server/recover/saved")
	_, err = fmt.Fprintf(out, `
Server %s is now the only member, in epoch %d of the cluster. Its previous data is saved in
%s.
Start it (with the package: systemctl start muster). Then rejoin each other server: move its
data directory away, and start it with a token from %s (muster token create --role server).
Remove machines that are lost permanently with kubectl delete node.
`, m.Name, remains.Epoch, backup, m.Name)
	return err
}

// electionTimeout is how long responding servers get to elect a leader.
const electionTimeout = 3 * time.Second

// printRecoveryPlan describes the server's Raft log and the consequences of a recovery.
func printRecoveryPlan(out io.Writer, name string, remains apiserver.Inspection) {
	var others []string
	for _, m := range remains.Members {
		if m.ID != name {
			others = append(others, m.ID)
		}
	}
	slices.Sort(others)
	_, _ = fmt.Fprintf(out, `The Raft log of server %s ends at entry %d of term %d.
The other members are %s.

Recovery makes %s the only member of its cluster. Use it only when quorum is
permanently lost. Before you continue:
 - Acknowledged writes that %s did not receive are lost. If several servers remain,
   choose the one with the highest term, and then the highest entry. This command
   shows both without changing anything until you confirm.
 - Lost revocations are repeated only if the servers share a backup destination.
 - Stop the other servers, and do not restart them with their current data. They are
   rejected once they contact %s, and any writes that they accept until then are lost.
 - The data is first copied to a backup in the same data directory.
`, name, remains.LastIndex, remains.LastTerm, strings.Join(others, ", "), name, name, name)
}

// checkNoLeader queries the other servers. If one is the leader, a recovery would destroy a healthy cluster.
func checkNoLeader(ctx context.Context, dir string, m join.Membership, remains apiserver.Inspection) error {
	pair, err := join.LoadPair(dir, provision.ServerPair)
	if err == nil {
		err = pair.CheckDates() // Otherwise a cluster with a leader would look lost.
	}
	if err != nil {
		return fmt.Errorf("recover: %w: run `muster certificate renew --data-dir %s`", err, dir)
	}
	for until := time.Now().Add(electionTimeout); ; {
		answered := false
		for _, address := range peerAddresses(m, remains) {
			leader, err := leaderAt(ctx, pair, address)
			if err == nil && leader != "" && leader != m.Name {
				return fmt.Errorf("the cluster has a leader, %s, according to the server at %s: there is nothing to recover; start server %s, or rejoin it", leader, address, m.Name)
			}
			answered = answered || err == nil
		}
		// Servers that respond may be about to elect a leader.
		if !answered || time.Now().After(until) || !wait.Sleep(ctx, peerRetryInterval) {
			break
		}
	}
	if len(remains.Members) == 1 && remains.Members[0].ID == m.Name {
		return errors.New("the server is already the only member of its cluster: start it")
	}
	return nil
}

// peerAddresses returns the other servers' gRPC addresses from both the membership file and the Raft log.
// Either may be incomplete.
func peerAddresses(m join.Membership, remains apiserver.Inspection) []string {
	addresses := slices.Clone(m.APIAddresses)
	for _, member := range remains.Members {
		if host, _, err := net.SplitHostPort(member.Address); err == nil && member.ID != m.Name {
			addresses = append(addresses, memberaddr.Join(host, memberaddr.GRPCPort))
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// leaderAt returns the leader according to the server at an address.
func leaderAt(ctx context.Context, pair *pki.KeyPair, address string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := join.Connect(address, pair.PeerTLS(pki.IsServer, "h2"), nil)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	response, err := clusterv1.NewClusterServiceClient(conn).ListMembers(ctx, &clusterv1.ListMembersRequest{})
	if err != nil {
		return "", err
	}
	for _, member := range response.GetMembers() {
		if member.GetLeader() {
			return member.GetId(), nil
		}
	}
	return "", nil
}
