package apiserver_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// scopeReporter is an agent whose only line says which pods it was asked for.
type scopeReporter struct {
	logsv1.UnimplementedNodeLogServiceServer
}

func (scopeReporter) Scan(r *logsv1.ScanRequest, stream logsv1.NodeLogService_ScanServer) error {
	text := "all"
	if r.GetCreatedSince().GetSeconds() > 0 {
		text = "current"
	}
	return stream.Send(&logsv1.ScanResponse{Lines: []*logsv1.Line{{Time: timestamppb.Now(), Text: []byte(text)}}})
}

func TestLogSearchIsAuthorizedAndAudited(t *testing.T) {
	t.Parallel()
	auditLog, policy := filepath.Join(t.TempDir(), "audit.log"), filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(policy, []byte("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	server := startServer(t, func(c *apiserver.Config) { c.Audit = apiserver.AuditConfig{PolicyFile: policy, Path: auditLog} })
	admin := server.client(t, pki.AdminIdentity())
	listener := listen(t)
	agent := grpc.NewServer(grpc.Creds(credentials.NewTLS(newKeyPair(t, server.authority, pki.NodeIdentity("n1")).ServerTLS(tls.RequireAndVerifyClientCert, "h2"))))
	logsv1.RegisterNodeLogServiceServer(agent, scopeReporter{})
	go func() { _ = agent.Serve(listener) }()
	defer agent.Stop()
	node := &corev1.Node{Name: "n1"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(listener.Addr().(*net.TCPAddr).Port)
	_, errNode := admin.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{})
	_, errRole := admin.RbacV1().ClusterRoles().Create(t.Context(), &rbacv1.ClusterRole{
		Name:  "one-pod",
		Rules: []rbacv1.PolicyRule{{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods/log"}, ResourceNames: []string{"web-0"}}},
	}, metav1.CreateOptions{})
	if err := errors.Join(errNode, errRole); err != nil {
		t.Fatal(err)
	}
	bindRole(t, admin, "default", "view", rbacv1.Subject{Kind: "User", Name: "ann"})
	bindRole(t, admin, "default", "one-pod", rbacv1.Subject{Kind: "User", Name: "bob"})

	const denied = ""
	for _, tc := range []struct{ user, namespace, pod, want string }{
		{"", "deleted", "", "all"},
		{"ann", "default", "", "current"},
		{"ann", "kube-system", "", denied},
		{"bob", "default", "web-0", "current"},
		{"bob", "default", "web-1", denied},
		{"bob", "default", "", denied},
	} {
		client := server.sdkClient(t, func(c *sdk.Config) { c.Impersonate.User = tc.user })
		stream, err := logsv1.NewLogServiceClient(client.Conn()).Search(t.Context(), &logsv1.SearchRequest{Query: &logsv1.Query{Namespace: tc.namespace, Pod: tc.pod}})
		var got string
		for err == nil {
			var response *logsv1.SearchResponse
			response, err = stream.Recv()
			for _, l := range response.GetLines() {
				got += string(l.GetText())
			}
		}
		if got != tc.want || (status.Code(err) == codes.PermissionDenied) != (tc.want == denied) || (tc.want != denied && !errors.Is(err, io.EOF)) {
			t.Errorf("%+v: got %q, %v", tc, got, err)
		}
	}
	denial := regexp.MustCompile(`"verb":"get".*"resource":"pods","namespace":"default","name":"web-1".*"subresource":"log".*"code":403`)
	poll.True(t, "the denial is in the audit log", func() bool {
		content, _ := os.ReadFile(auditLog)
		return denial.Match(content)
	})
}
