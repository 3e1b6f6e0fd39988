package apiserver

import (
	"context"
	"net/http"

	authenticationv1 "k8s.io/api/authentication/v1"

	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/reviews"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount/legacysecret"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/rotation"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// wireAccess creates the authenticator, the authorizer and the audit log.
func (s *Server) wireAccess() (err error) {
	s.authorizer = auth.NewAuthorizer(s.replica.Store())
	s.tokens = auth.NewTokens(s.replica).WithSessions(s.config.KeyPair, s.authorizer)
	s.config.Audit.Eviction = s.config.Eviction
	if s.audit, err = audit.Open(s.config.Audit, s.authorizer, s.config.Logger); err != nil {
		return err
	}
	config := auth.AuthenticatorConfig{Tokens: s.tokens, Verify: s.config.KeyPair.Verify, Authorizer: s.authorizer, Expires: s.clientCertificateObserver()}
	config.Revoked, config.CaughtUp = s.checkEnrollment, s.startup.waitCaughtUp
	config.NoAnonymous = s.config.TestCluster.NoAnonymous
	config.TokenFile, err = auth.ReadTokenFile(s.config.TestCluster.TokenFile)
	if err != nil {
		return err
	}
	if len(s.config.ServiceAccountKeyPEM) > 0 {
		keys, err := serviceaccount.ParseKeys(s.config.ServiceAccountKeyPEM)
		if err != nil {
			return err
		}
		s.accounts, err = serviceaccount.New(serviceaccount.Config{
			Replica: s.replica, Keys: keys, BuiltIn: s.config.Networking.Issuer(), Options: s.config.ServiceAccounts, Now: s.config.Now,
			Settings: s.config.Settings,
		})
		if err != nil {
			return err
		}
		config.ServiceAccounts = s.accounts
	}
	if err := s.wireOIDC(&config); err != nil {
		return err
	}
	s.authn = auth.NewAuthenticator(config)
	return nil
}

// virtualHandlers returns the handlers of the virtual resources, such as reviews and token requests.
func (s *Server) virtualHandlers() (map[string]objects.VirtualHandler, error) {
	out, err := reviews.Handlers(reviews.Config{Authorizer: s.authorizer, Review: s.authn.Review, Now: s.config.Now})
	if err != nil || s.accounts == nil {
		return out, err
	}
	out["serviceaccounts/token"] = func(ctx context.Context, t objects.Target, obj registry.Object) (registry.Object, error) {
		return obj, s.accounts.Issue(ctx, t.Namespace, t.Name, obj.(*authenticationv1.TokenRequest))
	}
	return out, nil
}

// fillSecrets fills legacy ServiceAccount token Secrets until ctx ends. It needs a signing key.
func (s *Server) fillSecrets(ctx context.Context) error {
	if s.accounts == nil {
		return nil
	}
	filler, err := legacysecret.New(legacysecret.Config{
		Objects: s.objects, Store: s.replica.Store(), Tokens: s.accounts, RootCA: s.config.KeyPair.CAPEM,
		Name: s.config.Name, Leading: s.replica.IsLeader, Logger: s.config.Logger,
		Renewing: func() bool { return rotation.RenewsTokens(s.replica.Store().View()) },
	})
	if err != nil {
		return err
	}
	return filler.Run(ctx)
}

// documents returns the OIDC discovery handlers for ServiceAccount tokens, by path.
func (s *Server) documents() map[string]http.Handler {
	if s.accounts == nil {
		return map[string]http.Handler{}
	}
	return s.accounts.Documents(s.config.advertised(s.config.RESTListener))
}
