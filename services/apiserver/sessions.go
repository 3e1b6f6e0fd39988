package apiserver

import (
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/login"
)

// registerSessions registers SessionService.
func (s *Server) registerSessions() {
	sessionv1.RegisterSessionServiceServer(s.grpc, login.New(login.Config{
		Authenticator: s.authn, Tokens: s.tokens, Issuers: s.issuers, URLs: s.dashboardURLs, Started: s.dashboard.opened,
		Logger: s.config.Logger,
	}))
}
