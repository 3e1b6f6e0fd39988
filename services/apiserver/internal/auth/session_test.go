package auth_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// sessions is a server in the middle of a CA rotation: it has a new certificate, and still trusts the old CA.
type sessions struct {
	*auth.Tokens
	t       *testing.T
	replica auth.Replica
	authn   *auth.Authenticator
	pair    *pki.KeyPair
	oldCA   *pki.CA
}

func withSessions(t *testing.T, test func(*testing.T, *sessions)) {
	synctest.Test(t, func(t *testing.T) {
		s := &sessions{t: t, replica: objectstest.NewReplica()}
		newCA, err := pki.NewCA("new")
		s.check(err)
		s.oldCA, err = pki.NewCA("old")
		s.check(err)
		s.pair, err = newCA.IssuePair(pki.ServerIdentity("s1"), nil, time.Hour)
		s.check(err)
		both, err := pki.ParseBundle(slices.Concat(newCA.CertificatePEM(), s.oldCA.CertificatePEM()))
		s.check(err)
		s.check(s.pair.Trust(both))
		s.Tokens = auth.NewTokens(s.replica).WithSessions(s.pair, auth.NewAuthorizer(s.replica.Store()))
		s.authn = auth.NewAuthenticator(auth.AuthenticatorConfig{Tokens: s.Tokens})
		test(t, s)
	})
}

func (s *sessions) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *sessions) authenticated(ctx context.Context) context.Context {
	user, err := s.authn.AuthenticateRPC(ctx)
	s.check(err)
	return access.WithUser(ctx, user)
}

func (s *sessions) byToken(token string) context.Context {
	return s.authenticated(metadata.NewIncomingContext(s.t.Context(), metadata.Pairs("authorization", "Bearer "+token)))
}

func (s *sessions) byCertificate(life time.Duration, name string, groups ...string) context.Context {
	pair, err := s.oldCA.IssuePair(pki.Identity{User: name, Groups: groups}, nil, life)
	s.check(err)
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{pair.Leaf()}}
	return s.authenticated(peer.NewContext(s.t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}}))
}

func (s *sessions) issue(life time.Duration) string {
	token, err := s.Issue(s.t.Context(), access.User{Name: "alice"}, life)
	s.check(err)
	return token
}

func (s *sessions) code(caller context.Context) string {
	s.t.Helper()
	code, _, err := s.authn.CreateLoginCode(caller)
	s.check(err)
	return code
}

func (s *sessions) logIn(caller context.Context) string {
	s.t.Helper()
	token, _, err := s.Redeem(s.t.Context(), s.code(caller))
	s.check(err)
	return token
}

func (s *sessions) accepts(token string) bool {
	_, _, err := s.authn.Review(s.t.Context(), token, nil)
	return err == nil
}

func (s *sessions) revoke(token string) {
	all, err := s.List(s.replica.Store().View())
	s.check(err)
	for key, listed := range all {
		if listed.GetId() == auth.TokenID(token) {
			remove := &storev1.Operation{Key: &storev1.Key{Resource: key.Resource, Name: key.Name}, Action: storev1.Action_ACTION_DELETE}
			_, err := s.replica.Apply(s.t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{remove}})
			s.check(err)
		}
	}
}

func TestLoginCodeWorksOnceForAMinute(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		caller := s.byCertificate(time.Hour, "alice", "dev")
		code, late := s.code(caller), s.code(caller)
		if s.accepts(code) {
			t.Error("a login code is a bearer token")
		}
		time.Sleep(59 * time.Second)
		var group sync.WaitGroup
		var logins atomic.Int32
		for range 20 {
			group.Go(func() {
				if _, _, err := s.Redeem(t.Context(), code); err == nil {
					logins.Add(1)
				}
			})
		}
		group.Wait()
		if logins.Load() != 1 {
			t.Errorf("%d logins with one code", logins.Load())
		}
		time.Sleep(time.Second)
		token := s.logIn(caller)
		for name, secret := range map[string]string{"an old code": late, "a session's token": token, "a user token": s.issue(time.Hour)} {
			if _, _, err := s.Redeem(t.Context(), secret); status.Code(err) != codes.Unauthenticated {
				t.Errorf("login with %s: %v", name, err)
			}
		}
		if user, _ := access.UserFrom(s.byToken(token)); fmt.Sprint(user.Name, user.Groups) != "alice[dev system:authenticated]" {
			t.Errorf("the session's user is %v", user)
		}
		for entry := range s.replica.Store().View().List("_bearers", "") {
			for _, secret := range []string{token, late} {
				if bytes.Contains(append([]byte(entry.Key.Name), entry.Value()...), []byte(secret)) {
					t.Error("a secret is stored")
				}
			}
		}
	})
}

func TestSessionLifetime(t *testing.T) {
	for credential, want := range map[time.Duration]time.Duration{time.Hour: time.Hour, 48 * time.Hour: 12 * time.Hour} {
		withSessions(t, func(t *testing.T, s *sessions) {
			tokens := []string{s.logIn(s.byCertificate(credential, "alice")), s.logIn(s.byToken(s.issue(credential)))}
			time.Sleep(want - time.Second)
			before := []bool{s.accepts(tokens[0]), s.accepts(tokens[1])}
			time.Sleep(time.Second)
			if slices.Contains(before, false) || slices.ContainsFunc(tokens, s.accepts) {
				t.Errorf("with a credential for %v, the sessions did not last exactly %v: %v", credential, want, before)
			}
		})
	}
}

func TestSessionsAndTheirCallsEnd(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		parent, other := s.issue(time.Hour), s.issue(time.Hour)
		child, byOldCA, kept := s.logIn(s.byToken(parent)), s.logIn(s.byCertificate(time.Hour, "bob")), s.logIn(s.byToken(other))
		pending := s.code(s.byToken(parent))
		for _, step := range []struct {
			name, token string
			end         func(access.User)
		}{
			{"revoking the creator's token", child, func(access.User) { s.revoke(parent) }},
			{"rotating the CA", byOldCA, func(access.User) { s.check(s.pair.Trust(s.pair.Trusted()[:1])) }},
			{"logging out", kept, func(user access.User) { s.check(s.EndSession(t.Context(), user)) }},
		} {
			user, _ := access.UserFrom(s.byToken(step.token))
			call, done := s.While(t.Context(), user)
			time.Sleep(2 * time.Second)
			s.check(call.Err())
			step.end(user)
			synctest.Wait()
			if s.accepts(step.token) || !errors.Is(context.Cause(call), auth.ErrRevoked) {
				t.Errorf("after %s: accepted %v, call %v", step.name, s.accepts(step.token), context.Cause(call))
			}
			done()
		}
		if _, _, err := s.Redeem(t.Context(), pending); err == nil {
			t.Error("the code of a revoked token works")
		}
		user, _ := access.UserFrom(s.byToken(other))
		s.check(s.EndSession(t.Context(), user))
		if all, err := s.List(s.replica.Store().View()); err != nil || len(all) != 1 || !s.accepts(other) {
			t.Errorf("only a user token should remain, even after a logout with it: %v, %v", all, err)
		}
	})
}

func TestWhoCannotCreateLoginCodes(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		admin := s.byCertificate(time.Hour, "root", pki.GroupAdmins)
		root, _ := access.UserFrom(admin)
		for name, caller := range map[string]context.Context{
			"a session":         s.byToken(s.logIn(admin)),
			"an impersonator":   access.WithUser(admin, access.User{Name: "alice", Extra: root.Extra, By: &root}),
			"a service account": access.WithUser(admin, access.User{Name: access.ServiceAccountPrefix + "default:default"}),
		} {
			if _, _, err := s.authn.CreateLoginCode(caller); status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

func TestAUsersOldestSessionEnds(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		parent := s.issue(time.Hour)
		bob, first, second := s.logIn(s.byCertificate(time.Hour, "bob")), s.logIn(s.byToken(parent)), s.logIn(s.byToken(parent))
		for range 99 {
			s.code(s.byToken(parent))
		}
		if got := fmt.Sprint(s.accepts(parent), s.accepts(bob), s.accepts(first), s.accepts(second)); got != "true true false true" {
			t.Errorf("accepted: %s", got)
		}
	})
}
