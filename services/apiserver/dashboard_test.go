package apiserver_test

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	credentialv1 "github.com/musterhq/muster/proto/muster/credential/v1"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/jsonrpc"
)

// browserServer is a server with a dashboard, and the tokens of an administrator and of a user without roles.
type browserServer struct {
	*testServer
	t                      *testing.T
	dashboard, admin, user string
}

func startForBrowser(t *testing.T, change ...func(*apiserver.Config)) browserServer {
	lis := listen(t)
	s := browserServer{testServer: startServer(t, append(change, func(c *apiserver.Config) { c.DashboardListener = lis })...), t: t, dashboard: lis.Addr().String()}
	cluster := clusterv1.NewClusterServiceClient(s.grpcBy(t, "").Conn())
	admin, errAdmin := cluster.CreateUserToken(t.Context(), &clusterv1.CreateUserTokenRequest{User: "alice", Groups: []string{pki.GroupAdmins}})
	user, errUser := cluster.CreateUserToken(t.Context(), &clusterv1.CreateUserTokenRequest{User: "bob"})
	if err := errors.Join(errAdmin, errUser); err != nil {
		t.Fatal(err)
	}
	s.admin, s.user = admin.GetToken(), user.GetToken()
	return s
}

// tlsConfig presents the certificate, if there is one, to a server that requests it.
func (s browserServer) tlsConfig(pair *pki.KeyPair) *tls.Config {
	config := &tls.Config{RootCAs: newKeyPair(s.t, s.authority, pki.AdminIdentity()).Pool()}
	if pair != nil {
		config.GetClientCertificate = pair.ClientTLS("").GetClientCertificate
	}
	return config
}

func (s browserServer) socket(path, protocol, token string) *websocket.Conn {
	dialer := websocket.Dialer{TLSClientConfig: s.tlsConfig(nil), Subprotocols: []string{
		"base64url.bearer.authorization.k8s.io." + base64.RawURLEncoding.EncodeToString([]byte(token)), protocol,
	}}
	conn, response, err := dialer.Dial("wss://"+s.dashboard+path, http.Header{"Origin": {"https://" + s.dashboard}})
	if err != nil || conn.Subprotocol() != protocol {
		s.t.Fatalf("%s: %v %v", path, response, err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	if err := errors.Join(response.Body.Close(), conn.SetReadDeadline(time.Now().Add(poll.Limit))); err != nil {
		s.t.Fatal(err)
	}
	return conn
}

func TestJSONMethods(t *testing.T) {
	t.Parallel()
	s := startForBrowser(t)
	otherCA, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	certificate, untrusted := newKeyPair(t, s.authority, pki.AdminIdentity()), newKeyPair(t, otherCA, pki.AdminIdentity())
	const create, search = "muster.cluster.v1.ClusterService/CreateToken", "muster.logs.v1.LogService/Search"
	const valid = `{"roles": ["ROLE_NODE"], "unknown": 1}`
	for name, test := range map[string]struct {
		address, method, body, token, header string
		pair                                 *pki.KeyPair
		code                                 int
		want                                 string
	}{
		"token":                 {s.dashboard, create, valid, s.admin, "", nil, 200, `"token"`},
		"token on the API port": {s.rest, create, valid, s.admin, "", nil, 200, `"token"`},
		"certificate":           {s.rest, create, valid, "", "", certificate, 200, `"token"`},
		"ignored certificate":   {s.dashboard, create, valid, "", "", certificate, 401, "Unauthorized"},
		"untrusted certificate": {s.rest, create, valid, "", "", untrusted, 401, "not trusted"},
		"wrong token":           {s.dashboard, create, valid, "wrong", "", nil, 401, "Unauthorized"},
		"wrong role":            {s.dashboard, create, valid, s.user, "", nil, 403, "may not call"},
		"impersonation":         {s.dashboard, create, valid, s.admin, "Impersonate-User:bob", nil, 403, `\"bob\" may not call`},
		"form":                  {s.rest, create, valid, "", "Content-Type:text/plain", certificate, 415, "Content-Type"},
		"malformed":             {s.dashboard, create, "{", s.admin, "", nil, 400, "invalid request body"},
		"too large":             {s.dashboard, create, strings.Repeat(" ", 4<<20+1), s.admin, "", nil, 413, "limit is"},
		"not listed":            {s.dashboard, "muster.cluster.v1.ClusterService/CreateUserToken", "{}", s.admin, "", nil, 501, `"kind":"Status"`},
		"gRPC code":             {s.dashboard, "muster.cluster.v1.ClusterService/TransferLeadership", `{"id": "x"}`, s.admin, "", nil, 404, "not a member"},
		"RBAC of a stream":      {s.dashboard, search, `{"query": {"namespace": "default"}}`, s.user, "", nil, 403, "pods/log"},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+test.address+"/muster/rpc/"+test.method, strings.NewReader(test.body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+test.token)
		if name, value, ok := strings.Cut(test.header, ":"); ok {
			r.Header.Set(name, value)
		}
		response, err := (&http.Transport{TLSClientConfig: s.tlsConfig(test.pair), DisableKeepAlives: true}).RoundTrip(r)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		body, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil || response.StatusCode != test.code || !strings.Contains(string(body), test.want) {
			t.Errorf("%s: %d %s %v", name, response.StatusCode, body, err)
		}
	}
}

// greetingAgent runs every command by printing a greeting.
type greetingAgent struct {
	agentv1.UnimplementedAgentServiceServer
}

func (greetingAgent) Exec(call agentv1.AgentService_ExecServer) error {
	return errors.Join(
		call.Send(&agentv1.ExecResponse{Part: &agentv1.ExecResponse_Started{Started: &agentv1.ExecStarted{}}}),
		call.Send(&agentv1.ExecResponse{Part: &agentv1.ExecResponse_Stdout{Stdout: []byte("hello")}}))
}

func TestBrowserSockets(t *testing.T) {
	t.Parallel()
	s, listener := startForBrowser(t), listen(t)
	agent := grpc.NewServer(grpc.Creds(credentials.NewTLS(newKeyPair(t, s.authority, pki.NodeIdentity("n1")).ServerTLS(tls.RequireAndVerifyClientCert, "h2"))))
	logsv1.RegisterNodeLogServiceServer(agent, scopeReporter{})
	agentv1.RegisterAgentServiceServer(agent, greetingAgent{})
	go func() { _ = agent.Serve(listener) }()
	defer agent.Stop()
	node := &corev1.Node{Name: "n1"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(listener.Addr().(*net.TCPAddr).Port)
	core := s.client(t, pki.AdminIdentity()).CoreV1()
	_, errNode := core.Nodes().Create(t.Context(), node, metav1.CreateOptions{})
	_, errPod := core.Pods("default").Create(t.Context(), &corev1.Pod{
		Name: "web", Spec: corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "main", Image: "web"}}},
	}, metav1.CreateOptions{})
	if err := errors.Join(errNode, errPod); err != nil {
		t.Fatal(err)
	}
	// await sends a message, if it is not empty, and reads until a message or an error contains want.
	await := func(conn *websocket.Conn, send, want string) {
		t.Helper()
		if send != "" {
			_ = conn.WriteMessage(websocket.TextMessage, []byte(send)) // The next read reports a failure.
		}
		for got := ""; !strings.Contains(got, want); {
			_, message, err := conn.ReadMessage()
			got += string(message)
			if err != nil && !strings.Contains(err.Error(), want) {
				t.Fatalf("want %s, got %s, %v", want, got, err)
			} else if err != nil {
				return
			}
		}
	}
	await(s.socket("/api/v1/namespaces/default/pods/web/exec?command=sh&stdout=true", "v5.channel.k8s.io", s.admin), "", "\x01hello")

	const watch = `{"id":1,"method":"GET","path":"/api/v1/pods?watch=true"}`
	admin, user := s.socket("/muster/streams", "muster.streams.v1", s.admin), s.socket("/muster/streams", "muster.streams.v1", s.user)
	await(user, watch, `"code":403`)
	await(admin, watch, `{"id":1,"data":{"type":"ADDED"`)
	await(admin, `{"id":2,"method":"POST","path":"/muster/rpc/muster.logs.v1.LogService/Search","body":{"query":{"namespace":"default"}}}`, `{"id":2,"data":{"lines":[{`)
	await(admin, "", `{"id":2,"end":true}`)

	if _, err := credentialv1.NewCredentialServiceClient(s.grpcBy(t, "").Conn()).RevokeTokens(t.Context(), &credentialv1.RevokeTokensRequest{Users: []string{"alice"}}); err != nil {
		t.Fatal(err)
	}
	await(admin, strings.Replace(watch, "1", "3", 1), "close 1008")
	s.stop()
	await(user, "", "the server is stopping")
}

func TestBusyDashboardPortDoesNotStopTheServer(t *testing.T) {
	t.Parallel()
	busy := listen(t)
	defer busy.Close()
	startServer(t, func(c *apiserver.Config) { c.DashboardPort = uint16(busy.Addr().(*net.TCPAddr).Port) })
}

func TestDashboardPortIsReserved(t *testing.T) {
	t.Parallel()
	server := startServer(t, func(c *apiserver.Config) { c.DashboardListener, c.DashboardPort = listen(t), 7441 })
	rest := server.client(t, pki.AdminIdentity()).RESTClient()
	const container = `"containers": [{"name": "c", "image": "i", "ports": [%s]}]`
	hostPort := fmt.Sprintf(container, `{"containerPort": 80, "hostPort": 7441}`)
	for _, tc := range []struct {
		path, spec string
		reserved   bool
	}{
		{"api/v1/pods", hostPort, true},
		{"api/v1/pods", `"hostNetwork": true, ` + fmt.Sprintf(container, `{"containerPort": 7441}`), true},
		{"api/v1/pods", fmt.Sprintf(container, `{"containerPort": 7441, "hostPort": 6441}, {"containerPort": 80, "hostPort": 7441, "protocol": "UDP"}`), false},
		{"apis/batch/v1/jobs", `"template": {"spec": {"restartPolicy": "Never", ` + hostPort + `}}`, true},
		{"api/v1/services", `"type": "LoadBalancer", "ports": [{"port": 7441}]`, true},
		{"api/v1/services", `"externalIPs": ["192.0.2.1"], "ports": [{"port": 7441}]`, true},
		{"api/v1/services", `"ports": [{"port": 7441}]`, false},
	} {
		version, resource := path.Split(tc.path)
		body := `{"metadata": {"generateName": "a"}, "spec": {` + tc.spec + `}}`
		err := rest.Post().AbsPath(version, "namespaces/default", resource).SetHeader("Content-Type", "application/json").Body([]byte(body)).Do(t.Context()).Error()
		if (err != nil) != tc.reserved || (err != nil && !strings.Contains(err.Error(), "reserved for the dashboard")) {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

func TestDashboardYieldsToWorkloads(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), listen(t) // The port stays in use, so that no other test takes it.
	defer port.Close()
	number := int32(port.Addr().(*net.TCPAddr).Port)
	pod := &corev1.Pod{Name: "web", Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "c", Image: "i", Ports: []corev1.ContainerPort{{ContainerPort: 80, HostPort: number}}}},
	}}
	t.Run("before the upgrade", func(t *testing.T) {
		before := startServer(t, func(c *apiserver.Config) { c.DataDir, c.InMemory = dir, false })
		if _, err := before.client(t, pki.AdminIdentity()).CoreV1().PodTemplates("default").Create(t.Context(),
			&corev1.PodTemplate{ObjectMeta: pod.ObjectMeta, Template: corev1.PodTemplateSpec{Spec: pod.Spec}}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	})

	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	after := startServer(t, func(c *apiserver.Config) {
		c.DataDir, c.InMemory, c.DashboardPort, c.Logger = dir, false, uint16(number), slog.New(slog.NewTextHandler(log, nil))
	})
	if content, err := os.ReadFile(log.Name()); !strings.Contains(string(content), "PodTemplate default/web uses port") {
		t.Errorf("the log does not name the workload: %s %v", content, err)
	}
	if _, err := after.client(t, pki.AdminIdentity()).CoreV1().Pods("default").Create(t.Context(), pod, metav1.CreateOptions{}); err != nil {
		t.Errorf("the workload cannot create its pod: %v", err)
	}
}

func TestDashboardCallsAreAudited(t *testing.T) {
	t.Parallel()
	audit := apiserver.AuditConfig{PolicyFile: filepath.Join(t.TempDir(), "policy"), Path: filepath.Join(t.TempDir(), "log")}
	if err := os.WriteFile(audit.PolicyFile, []byte(`{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startForBrowser(t, func(c *apiserver.Config) { c.Audit = audit })
	// The audit events of these methods are those of the calls that they make.
	const indirect = "Apply Undo"
	// These methods are for servers, or reveal nothing.
	const exempt = "Fetch Erase GetLoginOptions"
	for _, m := range jsonrpc.Methods() {
		if slices.Contains(strings.Fields(indirect+" "+exempt), string(m.Name())) {
			continue
		}
		method := fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
		body := `{"text": "a", "resource": "pods"}`
		if m.Name() == "WatchProject" {
			body = `{"kind": "compose", "namespace": "default", "name": "a"}`
		}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+s.dashboard+"/muster/rpc"+method, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + s.admin}, "X-Forwarded-For": {"192.0.2.7"}}
		response, err := (&http.Transport{TLSClientConfig: s.tlsConfig(nil), DisableKeepAlives: true}).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		event := regexp.MustCompile(`"requestURI":"` + method + `".*"username":"alice".*"sourceIPs":\["192.0.2.7","127.0.0.1"\]`)
		if content, err := os.ReadFile(audit.Path); !event.Match(content) || strings.Contains(string(content), `"token"`) {
			t.Errorf("%s (%s) is not in the audit log, or a token is: %v", method, response.Status, err)
		}
	}
}
