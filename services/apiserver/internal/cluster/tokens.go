package cluster

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/membership/join"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// TokensTable maps a token's ID to a token in JSON.
	TokensTable = "_tokens"

	defaultTokenLife = 24 * time.Hour
	// serverTokenLife is the default for a token that reveals the CA key.
	serverTokenLife = time.Hour
	maxTokenLife    = 365 * 24 * time.Hour
	// expiredTokenRetention is how long an expired token is kept, so that a late client learns that it has
	// expired.
	expiredTokenRetention = 24 * time.Hour
	newTokenHint          = "create a new one with `muster token create`"
)

// token is the stored form of a join token. The secret has 256 random bits, so a plain hash is enough.
type token struct {
	Hash    string                      `json:"hash"`
	Roles   []clusterv1.CertificateRole `json:"roles"`
	Expires time.Time                   `json:"expires"`
	// Nodes restricts the token to these names, whose keys it may replace.
	Nodes []string `json:"nodes,omitempty"`

	revision uint64 // at which it was created
}

// CreateToken implements ClusterService.
func (s *Service) CreateToken(ctx context.Context, r *clusterv1.CreateTokenRequest) (*clusterv1.CreateTokenResponse, error) {
	life, err := tokenTTL(r.GetTtlSeconds())
	if err != nil {
		return nil, err
	}
	roles, err := rolesOf(r)
	if err != nil {
		return nil, err
	}
	if r.GetTtlSeconds() == 0 && slices.Contains(roles, clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER) {
		life = serverTokenLife
	}
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "create token: %v", err)
	}
	id, secret := strings.ToLower(rand.Text()[:10]), rand.Text()+rand.Text()
	kept := token{Hash: hash(secret), Roles: roles, Nodes: r.GetNodes(), Expires: time.Now().Add(life).Truncate(time.Second)}
	value, err := json.Marshal(kept)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "create token: %v", err)
	}
	put := &storev1.Operation{
		Key:          &storev1.Key{Resource: TokensTable, Name: id},
		Precondition: storev1.Precondition_PRECONDITION_ABSENT,
		Action:       storev1.Action_ACTION_PUT,
		Value:        value,
		ExpiresUnix:  kept.Expires.Add(expiredTokenRetention).Unix(),
	}
	result, err := s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{put}})
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "create token: %v", err)
	}
	if result.GetFailedOperation() >= 0 {
		return nil, status.Error(codes.Aborted, "create token: its ID is taken, try again")
	}
	out := join.Token{
		Addresses: s.sortedAddresses(view, func(a Addresses) string { return a.API }),
		Pin:       s.config.Authority.Pin(),
		ID:        id,
		Secret:    secret,
	}
	if external := externalIPs(s.servers(view)); len(external) > 0 {
		out.External = external.TranslateAll(out.Addresses)
	}
	return &clusterv1.CreateTokenResponse{Token: out.String(), Expires: timestamppb.New(kept.Expires)}, nil
}

// rolesOf validates the roles and nodes of a new token, and returns the roles.
func rolesOf(r *clusterv1.CreateTokenRequest) ([]clusterv1.CertificateRole, error) {
	const node = clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE
	for _, name := range r.GetNodes() {
		if problems := validation.IsDNS1123Subdomain(name); len(problems) > 0 {
			return nil, status.Errorf(codes.InvalidArgument, "node %q: %s", name, problems[0])
		}
	}
	roles, named := r.GetRoles(), len(r.GetNodes()) > 0
	switch {
	case slices.Contains(roles, clusterv1.CertificateRole_CERTIFICATE_ROLE_UNSPECIFIED):
		return nil, status.Error(codes.InvalidArgument, "roles: a role must be specified")
	case named && slices.ContainsFunc(roles, func(role clusterv1.CertificateRole) bool { return role != node }):
		return nil, status.Error(codes.InvalidArgument, "a token that names nodes can have no other role")
	case named, len(roles) == 0:
		return []clusterv1.CertificateRole{node}, nil
	}
	return roles, nil
}

// checkToken returns the token of a proof, "id.secret", if it admits the role.
func checkToken(view state.View, proof string, role clusterv1.CertificateRole) (token, error) {
	id, secret, ok := strings.Cut(proof, ".")
	if !ok || id == "" {
		return token{}, status.Error(codes.PermissionDenied, "the join token is malformed: "+newTokenHint)
	}
	wrong := status.Error(codes.PermissionDenied, "the join token is wrong, revoked or expired: "+newTokenHint)
	entry, ok := view.Get(state.Key{Resource: TokensTable, Name: id})
	if !ok {
		return token{}, wrong
	}
	kept := token{revision: entry.CreateRevision}
	if err := json.Unmarshal(entry.Value(), &kept); err != nil {
		return token{}, status.Errorf(codes.Internal, "check join token: %v", err)
	}
	if subtle.ConstantTimeCompare([]byte(hash(secret)), []byte(kept.Hash)) != 1 {
		return token{}, wrong
	}
	if !time.Now().Before(kept.Expires) {
		return token{}, status.Errorf(codes.PermissionDenied, "the join token expired at %s: %s", kept.Expires.Format(time.RFC3339), newTokenHint)
	}
	if slices.Contains(kept.Roles, role) {
		return kept, nil
	}
	advice := fmt.Sprintf("create one with `muster token create --role %s`", roleName(role))
	if role == clusterv1.CertificateRole_CERTIFICATE_ROLE_SERVER && slices.Contains(kept.Roles, clusterv1.CertificateRole_CERTIFICATE_ROLE_NODE) {
		advice += ", or join only as a node, with `install.sh --role node` or `muster agent`"
	}
	return token{}, status.Errorf(codes.PermissionDenied, "the join token does not allow the role %s: %s", roleName(role), advice)
}

func hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

func roleName(role clusterv1.CertificateRole) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(role.String(), "CERTIFICATE_ROLE_")), "_", "-")
}
