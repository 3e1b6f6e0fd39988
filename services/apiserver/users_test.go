package apiserver_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// usersServer is a server with the administrator's clients and a browser without credentials.
type usersServer struct {
	*testServer
	t       *testing.T
	objects *sdk.Client
	admin   sessionv1.UserServiceClient
	browser sessionv1.SessionServiceClient
}

func startForUsers(t *testing.T, change ...func(*apiserver.Config)) usersServer {
	t.Parallel()
	s := usersServer{testServer: startServer(t, change...), t: t}
	s.objects, s.browser = s.grpcBy(t, ""), s.anonymousSessions(t)
	s.admin = sessionv1.NewUserServiceClient(s.objects.Conn())
	return s
}

func (s usersServer) check(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s usersServer) as(token string) sessionv1.UserServiceClient {
	return sessionv1.NewUserServiceClient(s.grpcBy(s.t, token).Conn())
}

// grantsOf parses roles such as "view" and "edit/default".
func grantsOf(roles ...string) (grants []*sessionv1.RoleGrant) {
	for _, text := range roles {
		role, namespace, _ := strings.Cut(text, "/")
		grants = append(grants, &sessionv1.RoleGrant{Role: role, Namespace: namespace})
	}
	return grants
}

func (s usersServer) invite(by sessionv1.UserServiceClient, name string, roles ...string) (code string) {
	s.t.Helper()
	invited, err := by.InviteUser(s.t.Context(), &sessionv1.InviteUserRequest{Name: name, Roles: grantsOf(roles...)})
	s.check(invited, err)
	return invited.GetInvitation().GetCode()
}

// join invites a user, who accepts and logs in.
func (s usersServer) join(name string, roles ...string) (password, session string) {
	s.t.Helper()
	accepted, err := s.browser.AcceptInvitation(s.t.Context(), &sessionv1.AcceptInvitationRequest{Code: s.invite(s.admin, name, roles...)})
	s.check(accepted, err)
	password = accepted.GetPassword().GetToken()
	login, err := s.browser.Login(s.t.Context(), &sessionv1.LoginRequest{User: name, Password: password})
	s.check(login, err)
	return password, login.GetToken()
}

func (s usersServer) isValid(code string) bool {
	_, err := s.browser.GetInvitation(s.t.Context(), &sessionv1.GetInvitationRequest{Code: code})
	return err == nil
}

func (s usersServer) expectUsers(by sessionv1.UserServiceClient, want string) {
	s.t.Helper()
	list, err := by.ListUsers(s.t.Context(), &sessionv1.ListUsersRequest{})
	s.check(list, err)
	var users []string
	for _, user := range list.GetUsers() {
		text := user.GetName() + " " + strings.TrimPrefix(user.GetState().String(), "USER_STATE_")
		for _, role := range user.GetRoles() {
			text += " " + strings.TrimSuffix(role.GetRole()+"/"+role.GetNamespace(), "/")
		}
		users = append(users, text)
	}
	if got := strings.Join(users, "; "); got != want {
		s.t.Errorf("users: %q, want %q", got, want)
	}
}

// letImpersonate binds a custom role to a user.
func (s usersServer) letImpersonate(user string, names ...string) {
	meta := metav1.ObjectMeta{Name: "inviter"}
	rule := rbacv1.PolicyRule{Verbs: []string{"impersonate"}, APIGroups: []string{""}, Resources: []string{"users"}, ResourceNames: names}
	s.check(sdk.Create(s.t.Context(), s.objects, &rbacv1.ClusterRole{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{rule}}))
	s.check(sdk.Create(s.t.Context(), s.objects, &rbacv1.ClusterRoleBinding{
		ObjectMeta: meta, Subjects: []rbacv1.Subject{{Kind: "User", Name: user}}, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "inviter"},
	}))
}

func TestInvalidInvitationsLeaveNothing(t *testing.T) {
	s := startForUsers(t)
	s.invite(s.admin, "zoë+k8s@example.com", "view", "view")
	for _, test := range []struct {
		name, roles string
		want        codes.Code
	}{
		{"", "view", codes.InvalidArgument},
		{"system:kube-scheduler", "view", codes.InvalidArgument},
		{"muster:server:s1", "view", codes.InvalidArgument},
		{"a b", "view", codes.InvalidArgument},
		{strings.Repeat("a", 101), "view", codes.InvalidArgument},
		{"bob", "", codes.InvalidArgument},
		{"bob", "system:node", codes.InvalidArgument},
		{"bob", "cluster-admin/default", codes.InvalidArgument},
		{"bob", "view/default view/missing", codes.NotFound},
		{"zoë+k8s@example.com", "edit", codes.AlreadyExists},
	} {
		_, err := s.admin.InviteUser(t.Context(), &sessionv1.InviteUserRequest{Name: test.name, Roles: grantsOf(strings.Fields(test.roles)...)})
		if status.Code(err) != test.want {
			t.Errorf("%q with %q: %v, want %v", test.name, test.roles, err, test.want)
		}
	}
	s.expectUsers(s.admin, "zoë+k8s@example.com INVITED view")
}

func TestNobodyGrantsMoreThanRBACAllows(t *testing.T) {
	s, ctx := startForUsers(t), t.Context()
	s.join("root", "cluster-admin")
	_, session := s.join("lead", "admin/default")
	lead := s.as(session)
	denied := func(_ any, err error) {
		t.Helper()
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("not denied: %v", err)
		}
	}
	denied(lead.ListUsers(ctx, &sessionv1.ListUsersRequest{}))
	denied(lead.InviteUser(ctx, &sessionv1.InviteUserRequest{Name: "bob", Roles: grantsOf("view/default")}))

	s.letImpersonate("lead", "bob")
	denied(lead.InviteUser(ctx, &sessionv1.InviteUserRequest{Name: "bob", Roles: grantsOf("view/default", "view/kube-system")}))
	denied(lead.InviteUser(ctx, &sessionv1.InviteUserRequest{Name: "bob", Roles: grantsOf("cluster-admin")}))
	denied(lead.ReinviteUser(ctx, &sessionv1.ReinviteUserRequest{Name: "root"}))
	denied(lead.RemoveUser(ctx, &sessionv1.RemoveUserRequest{Name: "root"}))
	s.expectUsers(lead, "")
	code := s.invite(lead, "bob", "view/default")
	denied(lead.SetRoles(ctx, &sessionv1.SetRolesRequest{Name: "bob", Roles: grantsOf("view")}))
	s.expectUsers(lead, "bob INVITED view/default")

	s.check(nil, sdk.Delete[*rbacv1.ClusterRoleBinding](ctx, s.objects, "", "inviter", sdk.DeleteOptions{}))
	if s.isValid(code) {
		t.Error("the invitation outlasts its creator's permission")
	}
	s.expectUsers(s.admin, "bob NO_PASSWORD view/default; lead ACTIVE admin/default; root ACTIVE cluster-admin")
	s.check(credentialv1.NewCredentialServiceClient(s.objects.Conn()).RevokeTokens(ctx, &credentialv1.RevokeTokensRequest{Users: []string{"bob"}}))
	s.check(s.admin.SetRoles(ctx, &sessionv1.SetRolesRequest{Name: "lead", Roles: grantsOf("cluster-admin")}))
	if s.isValid(code) {
		t.Error("the revoked invitation returns with its creator's permission")
	}
}

func TestFinalizerKeepsNoRole(t *testing.T) {
	s := startForUsers(t)
	s.check(sdk.Create(t.Context(), s.objects, &rbacv1.ClusterRoleBinding{
		Name: "ada", Finalizers: []string{"example.test/keep"},
		Subjects: []rbacv1.Subject{{Kind: "User", Name: "ada"}}, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "admin"},
	}))
	s.check(s.admin.SetRoles(t.Context(), &sessionv1.SetRolesRequest{Name: "ada", Roles: grantsOf("view")}))
	s.expectUsers(s.admin, "ada NO_PASSWORD view")
}

func TestChangeAndRemoveAUser(t *testing.T) {
	s, ctx := startForUsers(t), t.Context()
	password, session := s.join("ada", "cluster-admin")
	s.letImpersonate("ada")
	s.check(sdk.Create(ctx, s.objects, &rbacv1.RoleBinding{
		Namespace: "default", Name: "team", RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "edit"},
		Subjects: []rbacv1.Subject{{Kind: "User", Name: "ada"}, {Kind: "Group", Name: "ada"}, {Kind: "User", Name: "oidc:eve"}},
	}))
	ada := s.as(session)
	code := s.invite(ada, "bob", "view")
	_, removal := ada.RemoveUser(ctx, &sessionv1.RemoveUserRequest{Name: "ada"})
	_, demotion := ada.SetRoles(ctx, &sessionv1.SetRolesRequest{Name: "ada", Roles: grantsOf("view")})
	if status.Code(removal) != codes.FailedPrecondition || status.Code(demotion) != codes.FailedPrecondition {
		t.Errorf("without a confirmation: %v, %v", removal, demotion)
	}
	s.check(ada.SetRoles(ctx, &sessionv1.SetRolesRequest{Name: "ada", Roles: grantsOf("edit/default"), ConfirmSelf: true}))
	s.expectUsers(s.admin, "ada ACTIVE inviter edit/default; bob INVITED view; oidc:eve NO_PASSWORD edit/default")
	pods, err := s.client(t, pki.AdminIdentity(), showing(session)).CoreV1().Pods(corev1.NamespaceDefault).Watch(ctx, metav1.ListOptions{})
	s.check(pods, err)
	defer pods.Stop()

	s.check(s.admin.RemoveUser(ctx, &sessionv1.RemoveUserRequest{Name: "ada"}))
	s.expectUsers(s.admin, "bob NO_PASSWORD view; oidc:eve NO_PASSWORD edit/default")
	team, err := sdk.Get[*rbacv1.RoleBinding](ctx, s.objects, "default", "team")
	s.check(team, err)
	if got := s.nameOf(t, password) + s.nameOf(t, session); got != "UnauthorizedUnauthorized" || s.isValid(code) || len(team.Subjects) != 2 {
		t.Errorf("after the removal: %s, %v, %v", got, s.isValid(code), team.Subjects)
	}
	awaitEnd(t, pods)
}

func awaitEnd(t *testing.T, w watch.Interface) {
	poll.NoError(t, func() error {
		select {
		case _, open := <-w.ResultChan():
			if !open {
				return nil
			}
		default:
		}
		return errors.New("the watch is still open")
	})
}

func TestPasswordLoginsAreLimitedAndLookAlike(t *testing.T) {
	s, ctx := startForUsers(t), t.Context()
	password, session := s.join("ada", "view")
	s.check(sessionv1.NewSessionServiceClient(s.grpcBy(t, session).Conn()).Logout(ctx, &sessionv1.LogoutRequest{}))
	_, wrongName := s.browser.Login(ctx, &sessionv1.LoginRequest{User: "bob", Password: password})
	_, err := s.browser.Login(ctx, &sessionv1.LoginRequest{User: "ada", Password: "mistyped"})
	if status.Code(err) != codes.Unauthenticated || fmt.Sprint(wrongName) != err.Error() {
		t.Errorf("wrong name: %v; wrong password: %v", wrongName, err)
	}
	for i := 0; status.Code(err) != codes.ResourceExhausted; i++ {
		if _, err = s.browser.Login(ctx, &sessionv1.LoginRequest{User: "ada", Password: "mistyped"}); i == 50 {
			t.Fatalf("attempt %d: %v", i, err)
		}
	}
	s.check(s.browser.Login(ctx, &sessionv1.LoginRequest{User: "ada", Password: password}))
	s.join("bob", "view")
}

func TestFirstAdministratorCreatesAPassword(t *testing.T) {
	audit := apiserver.AuditConfig{PolicyFile: filepath.Join(t.TempDir(), "policy"), Path: filepath.Join(t.TempDir(), "log")}
	if err := os.WriteFile(audit.PolicyFile, []byte(`{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s, ctx := startForUsers(t, func(c *apiserver.Config) { c.Audit = audit }), t.Context()
	account := func(by sessionv1.UserServiceClient) string {
		a, err := by.GetAccount(ctx, &sessionv1.GetAccountRequest{})
		s.check(a, err)
		return fmt.Sprint(a.GetNeedsPassword(), a.GetRenewable(), a.GetManagesUsers())
	}
	name := pki.AdminIdentity().User
	abandoned, before := s.invite(s.admin, name, "cluster-admin"), account(s.admin)
	password, session := s.join(name, "cluster-admin")
	if got := before + "; " + account(s.admin) + "; " + account(s.as(session)); got != "true false true; false false true; false true true" {
		t.Errorf("accounts: %s", got)
	}

	credentials := credentialv1.NewCredentialServiceClient(s.grpcBy(t, session).Conn())
	s.invite(s.admin, "bob", "view")
	revoked, err := credentials.RevokeTokens(ctx, &credentialv1.RevokeTokensRequest{Users: []string{name}})
	s.check(revoked, err)
	s.expectUsers(s.admin, "bob NO_PASSWORD view; kubernetes-admin NO_PASSWORD cluster-admin")
	log, err := os.ReadFile(audit.Path)
	s.check(log, err)
	for _, write := range []string{`"resource":"invitations","name":"bob"`, `"resource":"clusterrolebindings","name":"bob-view-`} {
		if !strings.Contains(string(log), write) {
			t.Errorf("the audit log lacks %s", write)
		}
	}
	if regexp.MustCompile(abandoned + "|" + password + "|" + session).Match(log) {
		t.Error("the audit log has a secret")
	}
}
