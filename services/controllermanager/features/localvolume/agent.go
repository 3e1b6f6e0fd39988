package localvolume

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/text/clip"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

const (
	statusTimeout = 5 * time.Second
	// proofTimeout applies to the calls that read the API, but copy no data.
	proofTimeout = 30 * time.Second
	fenceTimeout = 2 * model.LeaseDuration
	// transferTimeout applies to the calls that copy or delete data. The failure of a node cancels them sooner.
	transferTimeout = time.Hour
	// maxMessage bounds the text from an agent that ends up in an annotation.
	maxMessage = 512
)

// errCopying is the normal state of a new standby or target.
var errCopying = errors.New("has no complete copy yet")

// Dial returns a connection to a node's agent, which the caller closes. It must not block.
type Dial func(*corev1.Node) (*grpc.ClientConn, error)

// NewDial returns a Dial that verifies that the agent is the node's, because another node may have its address by
// now. A nil config is plain text, for tests.
func NewDial(config *tls.Config, dial func(ctx context.Context, address string) (net.Conn, error)) Dial {
	return func(n *corev1.Node) (*grpc.ClientConn, error) {
		security := insecure.NewCredentials()
		if config != nil {
			own := config.Clone()
			own.VerifyConnection = func(state tls.ConnectionState) error {
				if err := config.VerifyConnection(state); err != nil {
					return err
				}
				return pki.IsNode(n.Name)(pki.IdentityOf(state.PeerCertificates[0]))
			}
			security = credentials.NewTLS(own)
		}
		return grpc.NewClient("passthrough:///"+nodelink.AgentAddress(n),
			grpc.WithTransportCredentials(security),
			grpc.WithNoProxy(),
			grpc.WithContextDialer(dial),
		)
	}
}

// call returns an error that is meant for users, and whose text is the same for each attempt.
func (c *Controller) call(ctx context.Context, call Call, volumes []*corev1.PersistentVolume, refs []*volumev1.ReplicaVolume) error {
	err := c.connected(call.Host, func(agent volumev1.ReplicaServiceClient) error {
		return invoke(ctx, agent, call, volumes, refs)
	})
	if err == nil {
		return nil
	}
	if errors.Is(err, errCopying) {
		// Only the primary knows of a transfer that has not reached the receiver.
		if failure := c.sendFailure(ctx, volumes); failure != "" {
			err = fmt.Errorf("has no complete copy: %s", clip.Bytes(failure, maxMessage))
		}
	}
	s, isStatus := status.FromError(err)
	switch {
	case !isStatus:
		return fmt.Errorf("node %s %w", call.Host, err)
	case s.Code() == codes.Unavailable || s.Code() == codes.DeadlineExceeded:
		c.cfg.Logger.Debug("call to an agent failed", "node", call.Host, "method", call.Method, "error", err)
		return fmt.Errorf("the agent of node %s, or a node that it depends on, does not respond", call.Host)
	default:
		return fmt.Errorf("node %s: %s", call.Host, clip.Bytes(s.Message(), maxMessage))
	}
}

// sendFailure returns why the primary's last transfer of the volumes has failed. It returns "" if the transfer has
// succeeded, or if the primary does not respond.
func (c *Controller) sendFailure(ctx context.Context, volumes []*corev1.PersistentVolume) (failure string) {
	_ = c.connected(volumebinding.LocalHost(volumes[0]), func(agent volumev1.ReplicaServiceClient) error {
		statuses, err := statusOf(ctx, agent, volumes)
		for _, s := range statuses {
			if s.GetError() != "" {
				failure = s.GetError()
			}
		}
		return err
	})
	return failure
}

func (c *Controller) connected(host string, use func(volumev1.ReplicaServiceClient) error) error {
	n := c.cache.Node(host)
	if n == nil {
		return errors.New("does not exist")
	}
	conn, err := c.cfg.Dial(n)
	if err != nil {
		return fmt.Errorf("cannot be reached: %w", err)
	}
	defer func() { _ = conn.Close() }()
	return use(volumev1.NewReplicaServiceClient(conn))
}

// invoke performs a call. Activate stores the primary's lineages in refs, for the step's Retire.
func invoke(ctx context.Context, agent volumev1.ReplicaServiceClient, call Call, volumes []*corev1.PersistentVolume, refs []*volumev1.ReplicaVolume) (err error) {
	timeout := transferTimeout
	switch call.Method {
	case Fence:
		timeout = fenceTimeout
	case Alive, Unused:
		timeout = proofTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch call.Method {
	case HasCopy, Receives:
		err = hasCopy(ctx, agent, volumes, call.Method == Receives)
	case Seal, Unused:
		_, err = agent.Seal(ctx, &volumev1.SealRequest{
			Volumes:      refs,
			Target:       decode(volumes[0]).target(),
			SkipTransfer: call.Method == Unused,
		})
	case Fence:
		_, err = agent.Fence(ctx, &volumev1.FenceRequest{Volumes: refs})
	case Activate, Alive:
		var response *volumev1.ActivateResponse
		response, err = agent.Activate(ctx, &volumev1.ActivateRequest{Volumes: refs})
		if len(response.GetLineages()) == len(refs) {
			for i, ref := range refs {
				ref.Lineage = response.GetLineages()[i]
			}
		}
	case Retire:
		_, err = agent.Retire(ctx, &volumev1.RetireRequest{Volume: refs[0]})
	}
	return err
}

func hasCopy(ctx context.Context, agent volumev1.ReplicaServiceClient, volumes []*corev1.PersistentVolume, needsSpace bool) error {
	statuses, err := statusOf(ctx, agent, volumes)
	if err != nil {
		return err
	}
	for i, pv := range volumes {
		if i >= len(statuses) || !statuses[i].GetComplete() || statuses[i].GetEpoch() != model.PlacementOf(pv).Epoch {
			return errCopying
		}
		if needsSpace && statuses[i].GetDiskFull() {
			return errors.New("has " + model.CopyDiskFull)
		}
	}
	return nil
}

func statusOf(ctx context.Context, agent volumev1.ReplicaServiceClient, volumes []*corev1.PersistentVolume) ([]*volumev1.ReplicaStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	response, err := agent.Status(ctx, &volumev1.ReplicaServiceStatusRequest{Volumes: references(volumes)})
	return response.GetVolumes(), err
}

func references(volumes []*corev1.PersistentVolume) (refs []*volumev1.ReplicaVolume) {
	for _, pv := range volumes {
		p := model.PlacementOf(pv)
		refs = append(refs, &volumev1.ReplicaVolume{Name: pv.Name, Uid: string(pv.UID), Epoch: p.Epoch, Term: p.Term})
	}
	return refs
}
