// Package credential implements CredentialService. It lists and revokes the tokens that other packages issue,
// revokes nodes, and renews administrators' certificates.
package credential

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/access"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Replica is the replicated state. Its methods block until the cluster responds or ctx ends.
type Replica interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
	Store() *state.Store
}

// Kind is a kind of token, which is revoked by deleting its entry.
type Kind struct {
	// List returns the tokens in a view, by their keys.
	List func(state.View) (map[state.Key]*credentialv1.Token, error)
	// ID returns the ID that a string would have if it were a token of this kind.
	ID func(token string) string
}

// Config is what New needs.
type Config struct {
	Replica Replica
	Kinds   []Kind
	// Renew signs a new certificate for the identity in the caller's certificate.
	Renew func(context.Context, *clusterv1.RenewRequest) (*clusterv1.RenewResponse, error)
	// Trusted returns the cluster's CA certificates, in PEM.
	Trusted func() []byte
	Logger  *slog.Logger
}

// Service implements CredentialService.
type Service struct {
	credentialv1.UnimplementedCredentialServiceServer

	config Config
}

// New returns a Service.
func New(config Config) *Service {
	config.Logger = config.Logger.With("component", "credential")
	return &Service{config: config}
}

type tokens map[state.Key]*credentialv1.Token

func (t tokens) sorted() []*credentialv1.Token {
	return slices.SortedFunc(maps.Values(t), func(a, b *credentialv1.Token) int {
		return cmp.Or(a.GetExpires().AsTime().Compare(b.GetExpires().AsTime()), cmp.Compare(a.GetId(), b.GetId()))
	})
}

// unexpired returns the tokens that have not expired.
func (s *Service) unexpired(ctx context.Context) (tokens, error) {
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	all, now := tokens{}, time.Now()
	for _, kind := range s.config.Kinds {
		some, err := kind.List(view)
		if err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}
		maps.Copy(all, some)
	}
	maps.DeleteFunc(all, func(_ state.Key, t *credentialv1.Token) bool { return !now.Before(t.GetExpires().AsTime()) })
	return all, nil
}

// ListTokens implements CredentialService.
func (s *Service) ListTokens(ctx context.Context, _ *credentialv1.ListTokensRequest) (*credentialv1.ListTokensResponse, error) {
	all, err := s.unexpired(ctx)
	if err != nil {
		return nil, err
	}
	return &credentialv1.ListTokensResponse{Tokens: all.sorted()}, nil
}

// RevokeTokens implements CredentialService.
func (s *Service) RevokeTokens(ctx context.Context, r *credentialv1.RevokeTokensRequest) (*credentialv1.RevokeTokensResponse, error) {
	if len(r.GetTokens())+len(r.GetUsers()) == 0 {
		return nil, status.Error(codes.InvalidArgument, "specify a token or a user")
	}
	all, err := s.unexpired(ctx)
	if err != nil {
		return nil, err
	}
	chosen, err := s.choose(all, r)
	if err != nil {
		return nil, status.Error(codes.NotFound, err.Error())
	}
	tx := &storev1.Transaction{}
	for key := range chosen {
		tx.Operations = append(tx.Operations, &storev1.Operation{Key: &storev1.Key{Resource: key.Resource, Name: key.Name}, Action: storev1.Action_ACTION_DELETE})
	}
	result, err := s.config.Replica.Apply(ctx, tx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	if result.GetFailedOperation() >= 0 {
		return nil, status.Error(codes.Aborted, "the tokens were changed concurrently: try again")
	}
	caller, _ := access.UserFrom(ctx)
	revoked := chosen.sorted()
	for _, t := range revoked {
		s.config.Logger.Info("token revoked", "token", t.GetId(), "user", t.GetUser(), "by", caller.Name)
	}
	return &credentialv1.RevokeTokensResponse{Tokens: revoked}, nil
}

// choose returns the tokens that a request names.
func (s *Service) choose(all tokens, r *credentialv1.RevokeTokensRequest) (tokens, error) {
	chosen := tokens{}
	take := func(wanted func(*credentialv1.Token) bool) (found bool) {
		for key, t := range all {
			if wanted(t) {
				chosen[key], found = t, true
			}
		}
		return found
	}
	for _, text := range r.GetTokens() {
		ids := []string{text}
		for _, kind := range s.config.Kinds {
			ids = append(ids, kind.ID(text))
		}
		if !take(func(t *credentialv1.Token) bool { return slices.Contains(ids, t.GetId()) }) {
			// Quote no more than the length of an ID, because the text may be a secret.
			return nil, fmt.Errorf("there is no token %.12q, so none was revoked: `muster token list` shows the valid tokens", text)
		}
	}
	for _, user := range r.GetUsers() {
		if user == "" || !take(func(t *credentialv1.Token) bool { return t.GetUser() == user || t.GetInvitedBy() == user }) {
			return nil, fmt.Errorf("user %q has no token, so none was revoked: `muster token list` shows the valid tokens", user)
		}
	}
	return chosen, nil
}

// RenewCertificate implements CredentialService. It gives an administrator no new privilege, because a server
// join token already yields the CA's key.
func (s *Service) RenewCertificate(ctx context.Context, r *credentialv1.RenewCertificateRequest) (*credentialv1.RenewCertificateResponse, error) {
	renewed, err := s.config.Renew(ctx, &clusterv1.RenewRequest{CsrDer: r.GetCsrDer()})
	if err != nil {
		return nil, err
	}
	caller, _ := access.UserFrom(ctx)
	s.config.Logger.Info("administrator certificate renewed", "user", caller.Name)
	return &credentialv1.RenewCertificateResponse{CertificatePem: renewed.GetCertificatePem(), CaPem: s.config.Trusted()}, nil
}
