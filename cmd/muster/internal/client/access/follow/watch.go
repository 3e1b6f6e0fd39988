package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/endpoints"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/sdk"
)

const (
	// lateBy is how much longer than the command the first request may take. It needs no more round trips than any command.
	lateBy = 300 * time.Millisecond
	// maxAge is how long the first response describes the cluster.
	maxAge = 10 * time.Second
	// requestTimeout limits each request after the command.
	requestTimeout = 3 * time.Second
)

// Watch updates a kubeconfig after one command. While the command runs, it lists the servers through kubectl's
// address, which also tests that address. So a command waits for no request unless the kubeconfig is out of date.
type Watch struct {
	path    string
	access  kubeconfig.Access
	started time.Time

	cancel context.CancelFunc
	done   chan struct{}
	// first is the response to the first request, or nil. It is valid after done is closed.
	first *clusterv1.ListMembersResponse
	// reached is set when a server responds to the command, and changed when the command changes the servers or the CA.
	reached, changed atomic.Bool
}

// Start begins to watch the cluster of access, which was loaded from path as by kubeconfig.LoadContext. It returns nil
// if the kubeconfig cannot or must not be updated. Otherwise the caller must call Finish.
func Start(ctx context.Context, path string, access kubeconfig.Access) *Watch {
	if !isFollowed(access) {
		return nil
	}
	w := &Watch{path: path, access: access, started: time.Now(), done: make(chan struct{})}
	ctx, w.cancel = context.WithCancel(ctx)
	if (planner{record: access.Entry.Record}).managesServer() {
		access.GRPC = []string{kubectlAddress(access.Entry.Record)}
	}
	go func() {
		defer close(w.done)
		w.first, _ = listOnce(ctx, access, false) // Finish tries the other servers.
	}()
	return w
}

// isFollowed reports whether access may list the servers, and is from a file that the user maintains through Muster.
func isFollowed(access kubeconfig.Access) bool {
	if access.Entry == nil || access.KeyPair == nil || access.Impersonate.User != "" || !slices.Equal(access.GRPC, access.Entry.GRPC) {
		return false
	}
	isServersOwn, _ := join.IsMember(filepath.Dir(access.Entry.File)) // A server maintains the file in its directory.
	return !isServersOwn && slices.Contains(access.KeyPair.Identity().Groups, pki.GroupAdmins) && kubeconfig.CheckWritable(access.Entry.File) == nil
}

func dial(access kubeconfig.Access) (*sdk.Client, error) {
	return sdk.Dial(endpoints.WithLocalFallback(access).Client())
}

func listOnce(ctx context.Context, access kubeconfig.Access, withState bool) (*clusterv1.ListMembersResponse, error) {
	client, err := dial(access)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	request := &clusterv1.ListMembersRequest{WithState: withState}
	return clusterv1.NewClusterServiceClient(client.Conn()).ListMembers(ctx, request, grpc.WaitForReady(false))
}

// changingMethods change what Watch follows.
var changingMethods = []string{
	clusterv1.ClusterService_RemoveServer_FullMethodName,
	rotationv1.RotationService_Begin_FullMethodName,
	rotationv1.RotationService_Finish_FullMethodName,
	rotationv1.RotationService_Status_FullMethodName, // A command polls it until a phase begins.
}

// Answered is for sdk.Config.Answered of the command's own client.
func (w *Watch) Answered(method string, err error) {
	if err == nil {
		w.reached.Store(true)
	}
	if slices.Contains(changingMethods, method) {
		w.changed.Store(true)
	}
}

// Renews reports whether Finish will try to renew the certificate. It accepts a nil receiver.
func (w *Watch) Renews() bool {
	return w != nil && ownsCredentials(w.access) && needsRenewal(w.access.KeyPair)
}

func ownsCredentials(access kubeconfig.Access) bool {
	return access.Entry.Embedded && kubeconfig.CheckWritable(access.File) == nil
}

// Finish updates the kubeconfig, and reports to notes what the user may notice. A failure leaves the update to the
// next command.
func (w *Watch) Finish(ctx context.Context, notes io.Writer) {
	timer := time.AfterFunc(lateBy, w.cancel)
	<-w.done
	timer.Stop()
	w.cancel()
	if ctx.Err() != nil {
		return
	}
	list := w.first
	isCurrent := hasLeader(list) && !w.changed.Load() && time.Since(w.started) < maxAge
	// The command itself, or another program, may have changed the file.
	access, err := kubeconfig.LoadContext(w.path, w.access.Entry.Context)
	if err != nil || !isFollowed(access) || !pki.Related(access.CAPEM(), w.access.CAPEM()) {
		return
	}
	if !isCurrent {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		list, err = listOnce(limited, access, true)
	}
	if err != nil {
		w.explainSilence(notes, err)
		return
	}
	moved, _ := Servers(ctx, access, Observation{Members: list.GetMembers(), KubectlResponds: isCurrent})
	if moved != "" {
		_, _ = fmt.Fprintf(notes, "# kubectl now uses %s, because the server at %s has failed or left the cluster\n", moved, access.Server)
	}
	if ownsCredentials(access) {
		w.updateCredentials(ctx, access, list, notes)
	}
}

func hasLeader(list *clusterv1.ListMembersResponse) bool {
	return slices.ContainsFunc(list.GetMembers(), (*clusterv1.Member).GetLeader)
}

// explainSilence gives the remedy for a kubeconfig whose servers may all be gone.
func (w *Watch) explainSilence(notes io.Writer, err error) {
	isSilent := status.Code(err) == codes.Unavailable || status.Code(err) == codes.DeadlineExceeded
	if !isSilent || w.reached.Load() || w.first != nil {
		return
	}
	if isLoopback(w.access.GRPC[0]) {
		_, _ = fmt.Fprint(notes, tunnelAdvice(w.access.Entry.Record))
		return
	}
	_, _ = fmt.Fprintf(notes, "No server responds at %s. To check the machines over SSH, run `muster machine doctor`.\n"+
		"If the servers were replaced or have new addresses, `muster machine init USER@SERVER` with a current server updates the kubeconfig.\n",
		strings.Join(w.access.GRPC, ", "))
}

// tunnelAdvice names the servers at which the tunnel of `muster machine init` can end. It is empty for other records.
func tunnelAdvice(record kubeconfig.Record) string {
	var destinations []string
	for _, name := range slices.Sorted(maps.Keys(record.Members)) {
		if at, ok := record.Logins[name]; ok {
			destinations = append(destinations, at.Destination)
		}
	}
	if len(destinations) == 0 || !isLoopback(kubectlAddress(record)) {
		return ""
	}
	return fmt.Sprintf("No server responds at %s. Check that your SSH tunnel is open, and ends at a current server: %s.\n",
		kubectlAddress(record), strings.Join(destinations, ", "))
}

func (w *Watch) updateCredentials(ctx context.Context, access kubeconfig.Access, list *clusterv1.ListMembersResponse, notes io.Writer) {
	old := access.KeyPair
	if needsExchange(old, list) {
		// Early in a rotation, the servers reject the request.
		if pair, err := w.replacePair(ctx, access, exchangedPair); err == nil {
			if pair.Issuer() != old.Issuer() {
				_, _ = fmt.Fprintf(notes, "# %s now has a certificate from the cluster's new CA\n", access.File)
			}
			return
		}
	}
	if !needsRenewal(old) {
		return
	}
	pair, err := w.replacePair(ctx, access, extendedPair)
	if err == nil {
		_, _ = fmt.Fprintf(notes, "# renewed the certificate in %s until %s\n", access.File, pair.Leaf().NotAfter.Local().Format(time.DateOnly))
	} else if now := time.Now(); pki.NeedsExpiryWarning(old.Leaf(), now) {
		_, _ = fmt.Fprintf(notes, "Warning: the certificate in %s %s, and its renewal failed: %v\n", access.File, pki.DescribeExpiry(old.Leaf().NotAfter, now), err)
	}
}

// extendedPair is Renew, but rejects a certificate that is no improvement.
func extendedPair(ctx context.Context, access kubeconfig.Access, client *sdk.Client) (*pki.KeyPair, error) {
	pair, err := Renew(ctx, client)
	if err == nil && pair.Leaf().NotAfter.Sub(access.KeyPair.Leaf().NotAfter) < temporaryLife {
		return nil, errors.New("a new certificate would expire as soon: check the clocks, and run `muster certificate list`")
	}
	return pair, err
}

type pairFunc func(context.Context, kubeconfig.Access, *sdk.Client) (*pki.KeyPair, error)

// replacePair requests a pair, and stores it if it is usable on this computer.
func (w *Watch) replacePair(ctx context.Context, access kubeconfig.Access, request pairFunc) (*pki.KeyPair, error) {
	client, err := dial(access)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	pair, err := request(ctx, access, client)
	if err != nil {
		return nil, err
	}
	if err := pair.CheckDates(); err != nil {
		return nil, err
	}
	return pair, kubeconfig.ReplacePair(w.path, access.Entry.Context, pair)
}
