package apiserver_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/internal/auth/oidc/oidctest"
)

// liveServer is a server whose settings a test changes through the API.
type liveServer struct {
	*testServer
	t     *testing.T
	admin *kubernetes.Clientset
	live  *settings.Live
}

func startLiveServer(t *testing.T, change ...func(*apiserver.Config)) *liveServer {
	t.Helper()
	live := settings.NewLive()
	s := startServer(t, append(change, func(c *apiserver.Config) { c.Settings = live })...)
	return &liveServer{testServer: s, t: t, admin: s.client(t, pki.AdminIdentity()), live: live}
}

// store replaces all settings.
func (s *liveServer) store(values settings.Values) error {
	configMaps := s.admin.CoreV1().ConfigMaps(settings.Namespace)
	configMap := &corev1.ConfigMap{Name: settings.Name, Data: values}
	_, err := configMaps.Update(s.t.Context(), configMap, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = configMaps.Create(s.t.Context(), configMap, metav1.CreateOptions{})
	}
	return err
}

// set replaces all settings, and waits until the server has read them.
func (s *liveServer) set(values settings.Values) {
	s.t.Helper()
	changed := s.live.Changed()
	if err := s.store(values); err != nil {
		s.t.Fatal(err)
	}
	<-changed
}

// until waits until a condition holds.
func (s *liveServer) until(what string, holds func() bool) {
	s.t.Helper()
	poll.NoError(s.t, func() error {
		if !holds() {
			return errors.New("still waiting for " + what)
		}
		return nil
	})
}

func (s *liveServer) get(path string) (string, error) {
	body, err := s.admin.RESTClient().Get().AbsPath(path).DoRaw(s.t.Context())
	return string(body), err
}

func (s *liveServer) userOf(token string) string {
	review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token}}
	got, err := s.admin.AuthenticationV1().TokenReviews().Create(s.t.Context(), review, metav1.CreateOptions{})
	if err != nil {
		s.t.Fatal(err)
	}
	return got.Status.User.Username
}

func TestUnusableSettingsAreRejected(t *testing.T) {
	t.Parallel()
	s := startLiveServer(t)
	for key, values := range map[string][]string{
		"disable":                  {"traefik"},
		"dashboard-port":           {"6443", "30080"},
		"dashboard-host":           {"https://example.com"},
		"dashboard-issuer":         {""},
		"service-account-issuer":   {"http://id.example.com", "kubernetes/serviceaccount"},
		"service-account-jwks-uri": {"keys"},
		"authentication-config":    {"/etc/muster/login.yaml", oidctest.Head + "anonymous: {enabled: false}"},
	} {
		for _, value := range values {
			if err := s.store(settings.Values{key: value}); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), key) {
				t.Errorf("%s=%s: %v", key, value, err)
			}
		}
	}
	secret := &corev1.Secret{Name: settings.Name, Data: map[string][]byte{"dashboard-oidc-secrets": []byte("hunter2")}}
	_, err := s.admin.CoreV1().Secrets(settings.Namespace).Create(t.Context(), secret, metav1.CreateOptions{})
	if !apierrors.IsInvalid(err) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("client secrets without an issuer: %v", err)
	}
}

func TestPodDefaultsFollowSettings(t *testing.T) {
	t.Parallel()
	s := startLiveServer(t, func(c *apiserver.Config) { c.DefaultTolerations.NotReady = new(int64(7)) })
	members := clusterv1.NewClusterServiceClient(s.grpcBy(t, "").Conn())
	expect := func(want string) {
		t.Helper()
		pod := &corev1.Pod{GenerateName: "a", Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i"}}}}
		pod, err := s.admin.CoreV1().Pods("default").Create(t.Context(), pod, metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		list, err := members.ListMembers(t.Context(), &clusterv1.ListMembersRequest{})
		got := fmt.Sprint(*pod.Spec.Tolerations[0].TolerationSeconds, *pod.Spec.Tolerations[1].TolerationSeconds, list.GetNoSeccompDefault())
		if got != want || err != nil {
			t.Errorf("got %s, want %s: %v", got, want, err)
		}
	}
	s.set(settings.Values{"default-not-ready-toleration-seconds": "10", "default-unreachable-toleration-seconds": "20", "seccomp-default": "false"})
	expect("10 20 true")
	s.set(nil)
	expect("7 300 false")
}

func TestTokensOutliveTheirIssuerSetting(t *testing.T) {
	t.Parallel()
	s := startLiveServer(t)
	accounts := s.admin.CoreV1().ServiceAccounts("default")
	if _, err := accounts.Create(t.Context(), &corev1.ServiceAccount{Name: "app"}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	var tokens []string
	for _, step := range []struct {
		values             settings.Values
		audience, document string
	}{
		{settings.Values{"service-account-issuer": "https://a.example"}, "https://a.example", `"issuer":"https://a.example"`},
		{settings.Values{"api-audiences": "api", "service-account-jwks-uri": "https://keys.example"}, "api", `"jwks_uri":"https://keys.example"`},
		{nil, "https://kubernetes.default.svc.cluster.local", `"issuer":"https://kubernetes.default.svc.cluster.local"`},
	} {
		s.set(step.values)
		request, err := accounts.CreateToken(t.Context(), "app", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
		if err != nil || request.Spec.Audiences[0] != step.audience {
			t.Fatalf("%v: %v, %v", step.values, request.Spec.Audiences, err)
		}
		if document, err := s.get("/.well-known/openid-configuration"); !strings.Contains(document, step.document) {
			t.Errorf("%v: %s, %v", step.values, document, err)
		}
		tokens = append(tokens, request.Status.Token)
		for i, token := range tokens {
			if s.userOf(token) != "system:serviceaccount:default:app" {
				t.Errorf("%v: token %d is no longer valid", step.values, i)
			}
		}
	}
}

func TestOIDCFollowsSettings(t *testing.T) {
	t.Parallel()
	issuer := oidctest.New(t)
	s := startLiveServer(t)
	token := issuer.Token(oidctest.Claims{})
	for _, prefix := range []string{"team:", "other:"} {
		s.set(settings.Values{"authentication-config": oidctest.Head + "jwt:\n" + issuer.Entry(prefix)})
		s.until("the user with the prefix "+prefix, func() bool { return s.userOf(token) == prefix+"alice" })
	}
	s.set(nil)
	s.until("the rejection of the token", func() bool { return s.userOf(token) == "" })
}

func TestComponentsFollowSettings(t *testing.T) {
	t.Parallel()
	s := startLiveServer(t, func(c *apiserver.Config) { c.NoLocalStorage = true })
	const metrics, class = "/apis/custom.metrics.k8s.io/v1beta2", "/apis/storage.k8s.io/v1/storageclasses/local"
	exists := func(path string) bool {
		_, err := s.get(path)
		return err == nil
	}
	if exists(metrics) || exists(class) {
		t.Error("the flags disable nothing")
	}
	s.set(settings.Values{"disable": ""})
	s.until("both components", func() bool { return exists(metrics) && exists(class) })
	s.set(settings.Values{"disable": settings.CustomMetrics})
	if groups, _ := s.get("/apis"); exists(metrics) || strings.Contains(groups, "custom.metrics") {
		t.Error("the disabled API is served")
	}
}

func TestDashboardFollowsSettings(t *testing.T) {
	t.Parallel()
	s := startLiveServer(t)
	first, second := listen(t), listen(t)
	defer second.Close()
	portOf := func(lis net.Listener) string { return strconv.Itoa(lis.Addr().(*net.TCPAddr).Port) }
	serves := func(lis net.Listener) bool {
		conn, err := tls.Dial("tcp", lis.Addr().String(), newKeyPair(t, s.authority, pki.AdminIdentity()).PeerTLS(pki.IsServer))
		return err == nil && conn.Close() == nil
	}
	publishes := func(path, want string) func() bool {
		return func() bool {
			body, _ := s.get(path + "/muster-dashboard")
			return strings.Contains(body, want)
		}
	}
	failure := func() string {
		failures, _ := s.live.Failures()
		return failures["dashboard-port"]
	}
	const ingresses, slices = "/apis/networking.k8s.io/v1/namespaces/kube-system/ingresses", "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices"

	_ = first.Close()
	s.set(settings.Values{"dashboard-port": portOf(first), "dashboard-host": "a.example.com", "dashboard-issuer": "company"})
	s.until("the first port", func() bool { return serves(first) })
	s.until("the Ingress", publishes(ingresses, "a.example.com"))

	s.set(settings.Values{"dashboard-port": portOf(second), "dashboard-host": "b.example.com", "dashboard-issuer": "company"})
	s.until("the failure", func() bool { return strings.Contains(failure(), "address already in use") })
	s.until("the new hostname", publishes(ingresses, "b.example.com"))
	if !serves(first) || !publishes(slices, `"port":`+portOf(first))() {
		t.Error("the dashboard left its port for a port that is in use")
	}
	for _, lis := range []net.Listener{first, second} {
		port := corev1.ServicePort{Port: int32(lis.Addr().(*net.TCPAddr).Port)}
		service := &corev1.Service{Name: "web", Spec: corev1.ServiceSpec{Type: "LoadBalancer", Ports: []corev1.ServicePort{port}}}
		if _, err := s.admin.CoreV1().Services("default").Create(t.Context(), service, metav1.CreateOptions{}); err == nil {
			t.Errorf("port %d is not reserved", port.Port)
		}
	}

	_ = second.Close()
	s.set(settings.Values{"dashboard-port": portOf(second)})
	s.until("the move", func() bool { return serves(second) && !serves(first) && failure() == "" })
	s.until("the removal of the Ingress", publishes(ingresses, "NotFound"))
	s.set(settings.Values{"dashboard-port": "0"})
	s.until("the end of the dashboard", func() bool { return !serves(second) })
}
