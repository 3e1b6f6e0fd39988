package apiserver_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/internal/membership/upgrading"
	"github.com/musterhq/muster/internal/security/pki"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

func (s *testServer) controlPlaneAs(t *testing.T, user string) viewv1.ControlPlaneServiceClient {
	t.Helper()
	return viewv1.NewControlPlaneServiceClient(s.sdkClient(t, func(c *sdk.Config) { c.Impersonate.User = user }).Conn())
}

func grantInCluster(t *testing.T, admin *kubernetes.Clientset, user, verb, group, resource string) {
	t.Helper()
	meta := metav1.ObjectMeta{Name: user + "-" + resource}
	_, errRole := admin.RbacV1().ClusterRoles().Create(t.Context(), &rbacv1.ClusterRole{
		ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{Verbs: []string{verb}, APIGroups: []string{group}, Resources: []string{resource}}},
	}, metav1.CreateOptions{})
	_, errBinding := admin.RbacV1().ClusterRoleBindings().Create(t.Context(), &rbacv1.ClusterRoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: meta.Name}, Subjects: []rbacv1.Subject{{Kind: "User", Name: user}},
	}, metav1.CreateOptions{})
	if err := errors.Join(errRole, errBinding); err != nil {
		t.Fatal(err)
	}
}

func TestControlPlaneNeedsItsPermission(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	admin := server.client(t, pki.AdminIdentity())
	bindRole(t, admin, "default", "admin", rbacv1.Subject{Kind: "User", Name: "ann"})
	grantInCluster(t, admin, "bob", "get", "muster.io", "controlplane")
	if _, err := server.controlPlaneAs(t, "ann").GetControlPlane(t.Context(), &viewv1.GetControlPlaneRequest{}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("without the permission: %v", err)
	}
	got, err := server.controlPlaneAs(t, "bob").GetControlPlane(t.Context(), &viewv1.GetControlPlaneRequest{})
	members, certificates := got.GetRaft().GetMembers(), got.GetCertificates()
	if err != nil || got.GetServer() != "s1" || len(members) != 1 || !members[0].GetLeader() || got.GetBackups() == nil || got.GetUpgrade() != nil ||
		len(certificates) != 2 || certificates[0].GetRenews() || !certificates[1].GetRenews() || got.GetRaft().GetNetworking().GetPodCidr() == "" {
		t.Errorf("with the permission: %v, %v", got, err)
	}
}

func TestControlPlaneReportsUpgrade(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	boards, client := server.client(t, pki.AdminIdentity()).CoreV1().ConfigMaps(upgrading.Namespace), server.controlPlaneAs(t, "")
	board := &corev1.ConfigMap{Name: upgrading.Name}
	if _, err := boards.Create(t.Context(), board, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		back           bool
		progress, want string
	}{
		{false, `{"phase":"running","next":1}`, "Running 1/3 s1=Done n1=Upgrading n2=Waiting"},
		{true, `{"phase":"stopped","next":-1}`, "Stopped 0/3 n1=Stopped n2=Waiting s1=Waiting"},
		{false, `{"phase":"done","next":9}`, "Complete 3/3"},
		{true, `{"phase":"done","next":3}`, "RolledBack 3/3"},
		{false, `damaged`, " 0/0"},
	} {
		board.Data = map[string]string{
			"order": fmt.Sprintf(`{"order":{"version":"1.2.0","back":%t,"servers":["s1"],"nodes":["n1","n2"]}}`, tc.back), "progress": tc.progress,
		}
		if _, err := boards.Update(t.Context(), board, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		response, err := client.GetControlPlane(t.Context(), &viewv1.GetControlPlaneRequest{})
		u := response.GetUpgrade()
		got := fmt.Sprintf("%s %d/%d", u.GetPhase(), u.GetDone(), u.GetTotal())
		for _, m := range u.GetMachines() {
			got += " " + m.GetName() + "=" + m.GetState()
		}
		if err != nil || got != tc.want {
			t.Errorf("got %q, %v; want %q", got, err, tc.want)
		}
	}
}

// crowdedScheduler evaluates 150 nodes. The pod is on the worst of them.
type crowdedScheduler struct {
	schedulerv1.UnimplementedSchedulerServiceServer
}

func (crowdedScheduler) Explain(context.Context, *schedulerv1.ExplainRequest) (*schedulerv1.ExplainResponse, error) {
	out := &schedulerv1.ExplainResponse{NodeName: "n149", Advice: []string{"free CPU"}}
	for i := range 150 {
		out.Nodes = append(out.Nodes, &schedulerv1.NodeVerdict{Node: fmt.Sprint("n", i)})
	}
	return out, nil
}

func TestExplainPodFollowsPermissions(t *testing.T) {
	t.Parallel()
	listener := listen(t)
	server := startServer(t, func(c *apiserver.Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if address != listener.Addr().String() {
				return nil, errors.New("connection refused")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	})
	pair := newKeyPair(t, server.authority, pki.Identity{User: pki.UserScheduler})
	scheduler := grpc.NewServer(grpc.Creds(credentials.NewTLS(pair.ServerTLS(tls.RequireAndVerifyClientCert, "h2"))))
	schedulerv1.RegisterSchedulerServiceServer(scheduler, crowdedScheduler{})
	go func() { _ = scheduler.Serve(listener) }()
	defer scheduler.Stop()

	admin, request := server.client(t, pki.AdminIdentity()), &viewv1.ExplainPodRequest{Namespace: "default", Name: "web"}
	if _, err := server.controlPlaneAs(t, "").ExplainPod(t.Context(), request); status.Code(err) != codes.Unavailable {
		t.Errorf("without a scheduler: %v", err)
	}
	if _, err := admin.CoordinationV1().Leases("kube-system").Create(t.Context(), &coordinationv1.Lease{
		Name: "kube-scheduler", Spec: coordinationv1.LeaseSpec{HolderIdentity: new("a@" + listener.Addr().String())},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	bindRole(t, admin, "default", "view", rbacv1.Subject{Kind: "User", Name: "ann"})
	bindRole(t, admin, "default", "edit", rbacv1.Subject{Kind: "User", Name: "bob"})
	grantInCluster(t, admin, "bob", "list", "", "nodes")
	for _, tc := range []struct {
		user          string
		code          codes.Code
		nodes, advice int
	}{{"", codes.OK, 100, 1}, {"bob", codes.OK, 100, 0}, {"ann", codes.OK, 0, 0}, {"eve", codes.PermissionDenied, 0, 0}} {
		response, err := server.controlPlaneAs(t, tc.user).ExplainPod(t.Context(), request)
		e := response.GetExplanation()
		if status.Code(err) != tc.code || len(e.GetNodes()) != tc.nodes || len(e.GetAdvice()) != tc.advice || (tc.nodes > 0 && e.GetNodes()[99].GetNode() != "n149") {
			t.Errorf("%+v: got %v, %v", tc, e, err)
		}
	}
}
