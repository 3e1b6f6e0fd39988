package join

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// checkTimeout bounds CheckCertificate, which delays the start of an agent.
const checkTimeout = 2 * time.Second

// ErrRevoked is why servers reject the certificate of a node.
var ErrRevoked = errors.New("the node's certificate was revoked, or another machine has joined under its name")

// Revoked reports whether a call failed with ErrRevoked. Only its text crosses gRPC.
func Revoked(err error) bool { return err != nil && strings.Contains(err.Error(), ErrRevoked.Error()) }

// CheckCertificate calls all servers with a certificate. It returns nil if the first server that
// responds accepts the certificate, ErrRevoked if it does not, and another error if none responds.
func CheckCertificate(ctx context.Context, pair *pki.KeyPair, addresses []string) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	results := make(chan error, len(addresses))
	for _, address := range addresses {
		go func() {
			conn, err := Connect(address, pair.PeerTLS(pki.IsServer, "h2"), nil)
			if err == nil {
				_, err = clusterv1.NewClusterServiceClient(conn).ListMembers(ctx, &clusterv1.ListMembersRequest{})
				_ = conn.Close()
			}
			results <- err
		}()
	}
	verdict := errors.New("no server responded")
	for range addresses {
		switch err := <-results; {
		case ctx.Err() != nil:
		case err == nil:
			verdict = nil
			cancel()
		case Revoked(err):
			verdict = ErrRevoked
			cancel()
		}
	}
	return verdict
}
