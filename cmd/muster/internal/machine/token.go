package machine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/membership/join"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
)

// tokenTTL can be short, because the package is installed before the token is created.
const tokenTTL = 5 * time.Minute

// tokenRecord returns the file with the ID of a machine's token, or "". The ID is not secret. It lets the next run
// revoke the token of a command that was killed.
func (r *run) tokenRecord(m *machine) string { return r.cacheFile("join", m.Name) }

// cacheFile returns the path of a record about a machine of the cluster, or "".
func (r *run) cacheFile(kind, key string) string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "muster", fmt.Sprintf("%s-%x", kind, sha256.Sum256([]byte(r.cluster.id+"/"+key))))
}

// withToken calls use with a join token, which is revoked afterwards.
func (r *run) withToken(ctx context.Context, m *machine, use func(token string) error) error {
	roles := []clusterv1.CertificateRole{clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE}
	if m.Role != Node {
		roles = append(roles, clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER)
	}
	// Ctrl-C must not lose the response.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	request := &clusterv1.CreateTokenRequest{Roles: roles, TtlSeconds: int64(tokenTTL / time.Second)}
	if m.Role == Node && m.member != nil {
		request.Nodes = []string{m.Name} // The node may have lost its key.
	}
	created, err := clusterv1.NewClusterServiceClient(r.client.Conn()).CreateToken(ctx, request, grpc.WaitForReady(true))
	if err != nil {
		return grpccall.Wrap("create a join token", err)
	}
	token, err := join.ParseToken(created.GetToken())
	if err != nil {
		return err
	}
	defer r.revoke(ctx, m, token.ID)
	record := r.tokenRecord(m)
	// Without the record, the token still expires.
	_ = os.MkdirAll(filepath.Dir(record), 0o700)
	_ = os.WriteFile(record, []byte(token.ID), 0o600)
	return use(created.GetToken())
}

// revokeLeftovers revokes the tokens that an earlier run has recorded for the machines.
func (r *run) revokeLeftovers(ctx context.Context) {
	for _, m := range r.machines {
		id, _ := os.ReadFile(r.tokenRecord(m)) // Usually there is no record.
		if len(id) > 0 {
			r.revoke(ctx, m, string(id))
		}
	}
}

// revokeNodeTokens revokes the short-lived tokens that admit only a node that is now Ready. A server creates one for
// its own node.
func (r *run) revokeNodeTokens(ctx context.Context, m *machine) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	service := credentialv1.NewCredentialServiceClient(r.client.Conn())
	list, _ := service.ListTokens(ctx, &credentialv1.ListTokensRequest{}) // After an error, the tokens still expire.
	for _, token := range list.GetTokens() {
		if slices.Equal(token.GetNodes(), []string{m.Name}) && time.Until(token.GetExpires().AsTime()) <= tokenTTL {
			r.revoke(ctx, m, token.GetId())
		}
	}
}

// revoke also works after Ctrl-C or a lost connection, which end the tunnel.
func (r *run) revoke(ctx context.Context, m *machine, id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*callTimeout)
	defer cancel()
	var err error
	if r.hasLostTunnel(ctx) {
		err = r.connect(ctx)
	}
	if err == nil {
		request := &credentialv1.RevokeTokensRequest{Tokens: []string{id}}
		_, err = credentialv1.NewCredentialServiceClient(r.client.Conn()).RevokeTokens(ctx, request, grpc.WaitForReady(true))
	}
	if err != nil && status.Code(err) != codes.NotFound {
		r.warn(fmt.Sprintf("join token %q could not be revoked. It expires within %s, and the next run revokes it", id, tokenTTL))
		return
	}
	_ = os.Remove(r.tokenRecord(m))
}
