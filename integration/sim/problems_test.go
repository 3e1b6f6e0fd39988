//go:build long

package sim_test

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/cmd/muster/clitest"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// Each breakage has its own namespace, and all happen at the same time. A user who can only view that namespace must
// see the same cause as an administrator, and so must the alert and `muster explain`.
func TestProblemsNameTheCause(t *testing.T) {
	withSites(t, slices.Sorted(maps.Keys(breakages)), func(t *testing.T, s *sites) {
		// The CronJobs start at the full minute.
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(2*time.Minute - time.Second)))
		for namespace, b := range breakages {
			s.change(namespace, b)
		}
		time.Sleep(90 * time.Second)
		addWebhook(t, s.Cluster) // Alerts are evaluated only while there is a receiver.
		time.Sleep(30 * time.Second)
		for namespace, b := range breakages {
			for _, user := range []pki.Identity{pki.AdminIdentity(), {User: namespace}} {
				found := s.problems(user, namespace)
				if user.User == namespace && strings.HasPrefix(namespace, "tls-expir") {
					continue // The role view cannot read Secrets.
				}
				if len(found) != 1 || found[0].GetCause() != b.cause || !strings.Contains(found[0].String(), b.says) {
					t.Errorf("%s, for %s: want one %s that says %q, got %v", namespace, user.User, b.cause, b.says, found)
				} else if command := found[0].GetCommand(); user.User == namespace && strings.HasPrefix(command, "kubectl edit") {
					t.Errorf("%s: a viewer cannot run %s", namespace, command)
				}
			}
		}
		for namespace, b := range breakages {
			s.expectAgreement(namespace, b)
		}
		for namespace, b := range breakages {
			s.remove(namespace, b.extra)
			s.change(namespace, breakage{})
		}
		time.Sleep(2 * time.Minute)
		s.expectNone("after the repairs")
	})
}

func TestDeadNodeIsOneProblemAndHealthyChangesAreNone(t *testing.T) {
	withSites(t, []string{"shop"}, func(t *testing.T, s *sites) {
		watch := func(what string, d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
				s.expectNone(what)
			}
		}
		s.change("shop", breakage{
			edits: edit("replicas: 1, strategy: {type: Recreate}", "replicas: 3", "whoami:1", "whoami:2"),
			extra: object("batch/v1", "Job", "spec: "+jobSpec("Never", `image: busybox, command: [sleep, "30"]`)),
		})
		watch("during a rollout and a Job", time.Minute)

		node := s.Nodes[0]
		s.change("shop", breakage{edits: append(inPod("nodeSelector: {kubernetes.io/hostname: "+node.Name+"}"), "replicas: 1", "replicas: 50")})
		watch("while 50 pods start", 40*time.Second)
		node.PowerOff()
		time.Sleep(20 * time.Second)
		for range 8 {
			if found := s.problems(pki.AdminIdentity(), ""); len(found) != 1 || found[0].GetId() != "NodeNotReady/Node//"+node.Name {
				t.Fatalf("want only the node's problem, got %v", found)
			}
			time.Sleep(10 * time.Second)
		}
		node.PowerOn()
		time.Sleep(20 * time.Second)
		watch("after the node's return", 30*time.Second)
	})
}

// sites is a cluster with one application in each of some namespaces. It simulates the pods' sockets, and the counters
// of the ingress proxies.
type sites struct {
	*sim.Cluster
	t            *testing.T
	types        map[string]string // by kind
	certificates *strings.Replacer
	connections  map[string]*grpc.ClientConn
	explainer    clitest.User

	mu     sync.Mutex
	faults map[string]string // by namespace
}

func withSites(t *testing.T, namespaces []string, scenario func(*testing.T, *sites)) {
	randtest.Bubble(t, func(t *testing.T) {
		s := &sites{t: t, types: map[string]string{}, connections: map[string]*grpc.ClientConn{}, faults: map[string]string{}}
		const day = 24 * time.Hour
		s.certificates = strings.NewReplacer("VALID", tlsData(60*day), "EXPIRING", tlsData(day), "EXPIRED", tlsData(-day))
		sim.NewPrepared(t, 1, 3, func(c *sim.Cluster) {
			s.Cluster = c
			c.Servers[0].Configure = func(config *apiserver.Config) {
				pair := must(config.Authority.IssuePair(pki.Identity{User: "explainer"}, nil, day))
				s.explainer = clitest.User{Host: c.Servers[0].Host, KeyPair: pair, Dial: c.Net.Dialer("10.3.0.2")}
			}
			for _, n := range c.Nodes {
				n.Configure = s.configure
			}
		})
		for _, kind := range must(s.Client.Kinds(t.Context())) {
			s.types[kind.GroupVersionKind.String()] = kind.Type
		}
		s.each("", explainerBinding, s.apply)
		for _, namespace := range namespaces {
			s.change(namespace, breakage{})
		}
		time.Sleep(30 * time.Second)
		s.expectNone("at first")
		scenario(t, s)
		for _, namespace := range namespaces {
			if err := sdk.Delete[*corev1.Namespace](t.Context(), s.Client, "", namespace, sdk.DeleteOptions{}); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(10 * time.Second)
	})
}

// change applies the application of a namespace with a breakage.
func (s *sites) change(namespace string, b breakage) {
	s.mu.Lock()
	s.faults[namespace] = b.fault
	s.mu.Unlock()
	manifests := application
	for pair := range slices.Chunk(b.edits, 2) {
		if !strings.Contains(manifests, pair[0]) {
			s.t.Fatalf("%s: the application has no %q", namespace, pair[0])
		}
		manifests = strings.Replace(manifests, pair[0], pair[1], 1)
	}
	s.each(namespace, b.extra+"\n---\n"+manifests, s.apply)
}

func (s *sites) apply(typ string, obj *unstructured.Unstructured) error {
	_, err := s.Client.Transact(s.t.Context(), sdk.ApplyTypeOp(typ, "test", obj.Object))
	return err
}

func (s *sites) remove(namespace, manifests string) {
	objects := apiv1.NewObjectServiceClient(s.Client.Conn())
	s.each(namespace, manifests, func(typ string, obj *unstructured.Unstructured) error {
		key := &apiv1.ObjectKey{Type: typ, Namespace: namespace, Name: obj.GetName()}
		_, err := objects.Delete(s.t.Context(), &apiv1.DeleteRequest{Key: key, PropagationPolicy: "Background"})
		return err
	})
}

func (s *sites) each(namespace, manifests string, write func(typ string, obj *unstructured.Unstructured) error) {
	for text := range strings.SplitSeq(s.certificates.Replace(strings.ReplaceAll(manifests, "NS", namespace)), "\n---\n") {
		if text == "" {
			continue
		}
		obj := &unstructured.Unstructured{}
		err := yaml.Unmarshal([]byte(text), obj)
		if err == nil {
			err = write(s.types[obj.GroupVersionKind().String()], obj)
		}
		if err != nil {
			s.t.Fatalf("%s: %v: %s", namespace, err, text)
		}
	}
}

// problems returns what `muster status` shows.
func (s *sites) problems(user pki.Identity, namespace string) []*viewv1.Problem {
	if s.connections[user.User] == nil {
		s.connections[user.User] = s.Connect(user, s.Servers[0].Host+":6442")
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	stream := must(viewv1.NewViewServiceClient(s.connections[user.User]).WatchProblems(ctx, &viewv1.WatchProblemsRequest{Namespace: namespace}))
	return must(stream.Recv()).GetProblems()
}

func (s *sites) expectNone(when string) {
	s.t.Helper()
	for _, p := range s.problems(pki.AdminIdentity(), "") {
		s.t.Errorf("%s: %v", when, p)
	}
}

func (s *sites) configure(config *agent.Config) {
	config.Sockets, config.MetricsHistoryBytes = s, 16<<20
	dial, proxy := config.Dialer, s.proxy()
	config.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
		if !strings.HasSuffix(address, fmt.Sprint(":", ingressconfig.StatusPort)) {
			return dial(ctx, address)
		}
		here, there := net.Pipe()
		go func() {
			defer there.Close()
			if request, err := http.ReadRequest(bufio.NewReader(there)); err == nil {
				response := httptest.NewRecorder()
				proxy.ServeHTTP(response, request)
				_ = response.Result().Write(there)
			}
		}()
		return here, nil
	}
}

// proxy serves the metrics of an ingress proxy, which gets ten requests for each site between two scrapes.
func (s *sites) proxy() http.Handler {
	counter := func(name, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name}, []string{"kind", "namespace", "name", "service", label})
	}
	requests, failures := counter("muster_ingress_requests_total", "code"), counter("muster_ingress_errors_total", "reason")
	registry := prometheus.NewRegistry()
	registry.MustRegister(requests, failures)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		for namespace, fault := range s.faults {
			code := "200"
			if fault != "" {
				code = "502"
				failures.WithLabelValues("Ingress", namespace, "site", "web", fault).Add(10)
			}
			requests.WithLabelValues("Ingress", namespace, "site", "web", code).Add(10)
		}
		s.mu.Unlock()
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// Listeners implements podports.Sockets. The name of a simulated network namespace is the pod's UID.
func (s *sites) Listeners(netns string) ([]netip.AddrPort, error) {
	pods, err := sdk.List[*corev1.Pod](s.t.Context(), s.Client, sdk.ListOptions{LabelSelector: "app=web"})
	if err != nil {
		return nil, err
	}
	for _, pod := range pods.Items {
		if string(pod.UID) != path.Base(netns) {
			continue
		}
		if at, err := netip.ParseAddrPort(pod.Spec.Containers[0].Env[0].Value); err == nil {
			return []netip.AddrPort{at}, nil
		}
		return nil, nil
	}
	return nil, errors.New("not an application")
}

// Refuses implements podports.Sockets.
func (*sites) Refuses(context.Context, netip.AddrPort) bool { return true }

// tlsData returns the data of a Secret with a certificate for *.test that has some time left.
func tlsData(left time.Duration) string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	notAfter := time.Now().Add(left)
	template := &x509.Certificate{DNSNames: []string{"*.test"}, NotBefore: notAfter.AddDate(0, 0, -90), NotAfter: notAfter}
	encode := func(kind string, der []byte) string {
		return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return fmt.Sprintf("{tls.crt: %s, tls.key: %s}", encode("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))),
		encode("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))))
}
