package auth_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const day = 24 * time.Hour

func nothingToPrepare(state.View) error { return nil }

func (s *sessions) invite(name string) string {
	s.t.Helper()
	invitation, err := s.Invite(s.byCertificate(time.Hour, "root", pki.GroupAdmins), name, nothingToPrepare)
	s.check(err)
	return invitation.GetCode()
}

func (s *sessions) accept(code string) string {
	s.t.Helper()
	password, err := s.AcceptInvitation(s.t.Context(), code)
	s.check(err)
	return password.GetToken()
}

func (s *sessions) logInAs(name, password string) string {
	s.t.Helper()
	token, _, err := s.LogIn(s.t.Context(), name, password)
	s.check(err)
	return token
}

func TestInvitationWorksOnceForAWeek(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		replaced, code, late := s.invite("alice"), s.invite("alice"), s.invite("bob")
		time.Sleep(7*day - time.Second)
		if described, err := s.DescribeInvitation(t.Context(), code); described.GetUser() != "alice" || s.HasCode(replaced) {
			t.Errorf("described as %v, %v; the replaced invitation is valid: %v", described, err, s.HasCode(replaced))
		}
		var accepted atomic.Int32
		var browsers sync.WaitGroup
		for range 8 {
			browsers.Go(func() {
				if _, err := s.AcceptInvitation(t.Context(), code); err == nil {
					accepted.Add(1)
				}
			})
		}
		browsers.Wait()
		time.Sleep(time.Second)
		if _, err := s.AcceptInvitation(t.Context(), late); accepted.Load() != 1 || status.Code(err) != codes.Unauthenticated {
			t.Errorf("accepted %d times; after a week: %v", accepted.Load(), err)
		}
	})
}

func TestInvitationEndsWithItsCreatorsToken(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		token, err := s.Issue(t.Context(), access.User{Name: "temp", Groups: []string{pki.GroupAdmins}}, time.Hour)
		s.check(err)
		invitation, err := s.Invite(s.byToken(s.logInAs("temp", token)), "alice", nothingToPrepare)
		s.check(err)
		if life := time.Until(invitation.GetExpires().AsTime()); life != time.Hour || !s.HasCode(invitation.GetCode()) {
			t.Errorf("the invitation lasts %v, or is invalid", life)
		}
		s.accept(s.invite("temp")) // This revokes the token.
		if s.HasCode(invitation.GetCode()) {
			t.Error("the invitation outlasts its creator's token")
		}
	})
}

func TestSecretsAreNotInterchangeable(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		password := s.accept(s.invite("alice"))
		secrets := map[string]string{
			"password": password, "session": s.logInAs("alice", password), "code": s.code(s.byToken(password)), "invitation": s.invite("alice"),
		}
		for kind, secret := range secrets {
			_, _, asPassword := s.LogIn(t.Context(), "alice", secret)
			_, asInvitation := s.DescribeInvitation(t.Context(), secret)
			_, _, asCode := s.Redeem(t.Context(), secret)
			for use, err := range map[string]error{"password": asPassword, "invitation": asInvitation, "code": asCode} {
				if (err == nil) != (use == kind) {
					t.Errorf("%s as %s: %v", kind, use, err)
				}
			}
		}
		if s.accepts(secrets["invitation"]) {
			t.Error("an invitation is a bearer token")
		}
	})
}

func TestNewLinkEndsThePasswordWhenItIsUsed(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		old := s.accept(s.invite("alice"))
		session, code := s.logInAs("alice", old), s.invite("alice")
		if !s.accepts(old) || !s.accepts(session) {
			t.Error("an unused link has ended the password")
		}
		// Someone else renews the old password just before the link takes effect.
		var renewed string
		s.replica.(*objectstest.Replica).BeforeApply = func() {
			password, err := s.RenewPassword(s.byToken(session), old)
			s.check(err)
			renewed = password.GetToken()
		}
		if !s.accepts(s.accept(code)) || s.accepts(old) || s.accepts(session) || s.accepts(renewed) {
			t.Error("the new password is not the only credential")
		}
	})
}

func TestRemovalOvertakesAnAcceptance(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		code, password := s.invite("alice"), ""
		s.replica.(*objectstest.Replica).BeforeApply = func() { password = s.accept(code) }
		if found, err := s.RevokeUser(t.Context(), "alice"); !found || err != nil || s.accepts(password) {
			t.Errorf("found: %v, %v; the password works: %v", found, err, s.accepts(password))
		}
	})
}

func TestOnlyPasswordsAreRenewed(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		fixed, err := s.Issue(t.Context(), access.User{Name: "temp", Groups: []string{pki.GroupAdmins}}, time.Hour)
		s.check(err)
		session, until, err := s.LogIn(t.Context(), "temp", fixed)
		s.check(err)
		_, renewal := s.RenewPassword(s.byToken(session), fixed)
		_, invitation := s.Invite(s.byToken(session), "temp", nothingToPrepare)
		if time.Until(until) != time.Hour || status.Code(renewal) != codes.PermissionDenied || status.Code(invitation) != codes.PermissionDenied {
			t.Errorf("the session ends at %v; renewal: %v; invitation: %v", until, renewal, invitation)
		}

		old := s.accept(s.invite("alice"))
		time.Sleep(360 * day)
		session = s.logInAs("alice", old)
		if _, err := s.RenewPassword(s.byToken(session), session); status.Code(err) != codes.PermissionDenied {
			t.Errorf("renewal with only the session: %v", err)
		}
		renewed, err := s.RenewPassword(s.byToken(session), old)
		if err != nil || time.Until(renewed.GetExpires().AsTime()) != 365*day || s.accepts(old) || !s.accepts(renewed.GetToken()) {
			t.Errorf("renewed until %v: %v", renewed.GetExpires().AsTime(), err)
		}
	})
}

func TestExpiredPasswordEndsItsCallsAndIsStillListed(t *testing.T) {
	withSessions(t, func(t *testing.T, s *sessions) {
		password := s.accept(s.invite("alice"))
		user, _ := access.UserFrom(s.byToken(password))
		call, done := s.While(t.Context(), user)
		defer done()
		synctest.Sleep(365 * day)
		if !errors.Is(context.Cause(call), auth.ErrRevoked) || s.accepts(password) {
			t.Errorf("the call has ended with %v", context.Cause(call))
		}
		if deleted, _ := s.replica.Store().View().NextExpiry(); time.Until(time.Unix(deleted, 0)) < 90*day {
			t.Errorf("the entry is deleted at %v", time.Unix(deleted, 0))
		}
	})
}
