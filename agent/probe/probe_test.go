package probe_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func split(t *testing.T, address string) (host string, port int) {
	t.Helper()
	host, p, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	port, err = strconv.Atoi(p)
	if err != nil {
		t.Fatal(err)
	}
	return host, port
}

// closedPort returns a port without a listener.
func closedPort(t *testing.T) int {
	t.Helper()
	return int(loopaddr.Refusing(t).Port())
}

func TestOnce(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/ok":
			if r.Host != "named" || r.URL.RawQuery != "a=b" {
				w.WriteHeader(http.StatusTeapot)
			}
		case "/away":
			http.Redirect(w, r, "http://elsewhere.invalid/", http.StatusFound)
		default:
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer srv.Close()
	host, web := split(t, strings.TrimPrefix(srv.URL, "http://"))
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	checks := health.NewServer()
	checks.SetServingStatus("down", healthv1.HealthCheckResponse_NOT_SERVING)
	rpc := grpc.NewServer()
	healthv1.RegisterHealthServer(rpc, checks)
	go func() { _ = rpc.Serve(lis) }()
	defer rpc.Stop()
	_, rpcPort := split(t, lis.Addr().String())
	closed, down := closedPort(t), "down"
	c := &corev1.Container{Ports: []corev1.ContainerPort{{Name: "web", ContainerPort: int32(web)}}}
	get := func(path string) corev1.ProbeHandler {
		return corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromString("web"),
			HTTPHeaders: []corev1.HTTPHeader{{Name: "Host", Value: "named"}}}}
	}
	run := func(name string) corev1.ProbeHandler {
		return corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{name}}}
	}
	exec := func(_ context.Context, command []string, limit time.Duration) ([]byte, int, error) {
		switch command[0] {
		case "sleep":
			return nil, 0, fmt.Errorf("after %v: %w", limit, runtime.ErrTimeout)
		case "true":
			return nil, 0, nil
		case "false":
			return []byte("no luck"), 1, nil
		}
		return nil, 0, errors.New("executable file not found")
	}
	tests := map[string]struct {
		handler corev1.ProbeHandler
		want    string // "" for success
		unknown bool
	}{
		"http":          {get("/ok?a=b"), "", false},
		"command":       {run("true"), "", false},
		"command fails": {run("false"), "no luck", false},
		"no command":    {run("none"), "executable file not found", true},
		"slow command":  {run("sleep"), `command timed out: "sleep" timed out after 5s`, false},
		"http redirect": {get("/away"), "Probe terminated redirects, Response body: <a href", false},
		"http failure":  {get("/bad"), "HTTP probe failed with statuscode: 500", false},
		"port name":     {corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromString("nope")}}, "couldn't find port: nope", true},
		"tcp":           {corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt(web)}}, "", false},
		"tcp closed":    {corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt(closed)}}, "connection refused", false},
		"grpc":          {corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: int32(rpcPort)}}, "", false},
		"grpc down":     {corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: int32(rpcPort), Service: &down}}, `service unhealthy (responded with "NOT_SERVING")`, false},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			err := probe.Once(t.Context(), &corev1.Probe{ProbeHandler: tc.handler, TimeoutSeconds: 5}, host, c, exec)
			if (err == nil) != (tc.want == "") || (err != nil && !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
			if unknown := (*probe.UnknownError)(nil); errors.As(err, &unknown) != tc.unknown {
				t.Errorf("%v is the container's failure: %v, want %v", err, tc.unknown, !tc.unknown)
			}
		})
	}
}

// A redirect to another host is not followed. The probe succeeds with a warning.
func TestRedirectElsewhereIsASuccess(t *testing.T) {
	srv := httptest.NewServer(http.RedirectHandler("http://elsewhere.invalid/", http.StatusFound))
	defer srv.Close()
	host, port := split(t, strings.TrimPrefix(srv.URL, "http://"))
	told := make(chan string, 100)
	ready := make(chan struct{}, 100)
	p := probe.New(probe.Config{
		Container: &corev1.Container{ReadinessProbe: &corev1.Probe{PeriodSeconds: 1,
			HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt(port)}}},
		IP: host, Changed: func() { ready <- struct{}{} },
		Failed: func(kind string, reason error) { told <- kind + ": " + reason.Error() },
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go p.Run(ctx)
	<-ready
	if text := <-told; !strings.HasPrefix(text, "Readiness: Probe terminated redirects") {
		t.Errorf("told %q", text)
	}
}

func TestFailedProbeRequiresARestart(t *testing.T) {
	p := func() *corev1.Probe {
		return &corev1.Probe{FailureThreshold: 1, PeriodSeconds: 1,
			TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt(closedPort(t))}}
	}
	tests := map[string]*corev1.Container{
		probe.Liveness: {LivenessProbe: p()},
		probe.Startup:  {StartupProbe: p(), LivenessProbe: p(), ReadinessProbe: p()},
	}
	for kind, c := range tests {
		t.Run(kind, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), poll.Limit)
			defer cancel()
			var kinds []string
			changed := 0
			prober := probe.New(probe.Config{Container: c, IP: "127.0.0.1", Changed: func() { changed++ }, Failed: func(k string, _ error) { kinds = append(kinds, k) }})
			prober.Run(ctx)
			if prober.FailedProbe() != kind || ctx.Err() != nil || changed != 1 {
				t.Errorf("condemned by %q, %d changes, %v", prober.FailedProbe(), changed, ctx.Err())
			}
			if len(kinds) != 1 || kinds[0] != kind {
				t.Errorf("failures %v", kinds)
			}
			if kind == probe.Startup && (prober.Started() || prober.Ready()) {
				t.Error("it counts as started")
			}
		})
	}
}

func TestProberReportsReadiness(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port := split(t, l.Addr().String())
	c := &corev1.Container{ReadinessProbe: &corev1.Probe{
		TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt(port)}}}
	ctx, cancel := context.WithCancel(t.Context())
	prober := probe.New(probe.Config{Container: c, IP: "127.0.0.1", Changed: cancel, Failed: func(_ string, err error) { t.Error(err) }})
	if prober.Ready() || !prober.Started() {
		t.Error("ready before it was asked, or not started")
	}
	prober.Run(ctx)
	if !prober.Ready() {
		t.Error("not ready although it answers")
	}
}

func TestProbeErrorIsNeitherFailureNorSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked int
		exec := func(context.Context, []string, time.Duration) ([]byte, int, error) {
			asked++
			switch asked {
			case 20:
				panic("a fault of ours")
			case 30:
				return nil, 1, nil
			}
			return nil, 0, errors.New("containerd does not answer")
		}
		c := &corev1.Container{LivenessProbe: &corev1.Probe{FailureThreshold: 1, PeriodSeconds: 1,
			Exec: &corev1.ExecAction{Command: []string{"true"}}}}
		told := 0
		prober := probe.New(probe.Config{Container: c, Exec: exec, Changed: func() {}, Failed: func(string, error) { told++ }})
		prober.Run(t.Context())
		if asked != 30 || prober.FailedProbe() != probe.Liveness {
			t.Errorf("condemned by %q after %d probes, want Liveness after the 30th", prober.FailedProbe(), asked)
		}
		if told < 20 {
			t.Errorf("told of %d of them", told)
		}
	})
}

// Neither a late startup probe nor an agent restart moves the start of the delay.
func TestInitialDelayCountsFromTheStart(t *testing.T) {
	for name, before := range map[string]time.Duration{"a new container": 0, "one that has run for a while": 45 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				asks := func(word string) corev1.ProbeHandler {
					return corev1.ProbeHandler{Exec: &corev1.ExecAction{Command: []string{word}}}
				}
				c := &corev1.Container{
					StartupProbe:   &corev1.Probe{PeriodSeconds: 1, FailureThreshold: 100, ProbeHandler: asks("startup")},
					ReadinessProbe: &corev1.Probe{InitialDelaySeconds: 60, ProbeHandler: asks("readiness")},
				}
				exec := func(_ context.Context, command []string, _ time.Duration) ([]byte, int, error) {
					if command[0] == "startup" && time.Since(began) < 10*time.Second {
						return nil, 1, nil
					}
					return nil, 0, nil
				}
				ctx, cancel := context.WithCancel(t.Context())
				var prober *probe.Prober
				prober = probe.New(probe.Config{Container: c, Exec: exec, StartedAt: began.Add(-before), Failed: func(string, error) {}, Changed: func() {
					if prober.Ready() {
						cancel()
					}
				}})
				prober.Run(ctx)
				if took := time.Since(began); took != 60*time.Second-before {
					t.Errorf("ready after %v, want 60 s after its start", took)
				}
			})
		})
	}
}

func TestProbeHeadersReplaceTheDefaults(t *testing.T) {
	var got http.Header
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got = r.Header.Clone()
		got.Set("Host", r.Host)
	}))
	defer srv.Close()
	host, port := split(t, strings.TrimPrefix(srv.URL, "http://"))
	for name, tc := range map[string]struct {
		headers []corev1.HTTPHeader
		want    http.Header
	}{
		"none":    {nil, http.Header{"Host": {srv.Listener.Addr().String()}, "User-Agent": {"kube-probe/1.37"}, "Accept": {"*/*"}}},
		"its own": {[]corev1.HTTPHeader{{Name: "user-agent", Value: "check"}, {Name: "accept", Value: "text/plain"}, {Name: "host", Value: "a.example"}, {Name: "X-Twice", Value: "1"}, {Name: "X-Twice", Value: "2"}}, http.Header{"Host": {"a.example"}, "User-Agent": {"check"}, "Accept": {"text/plain"}, "X-Twice": {"1", "2"}}},
		"empty":   {[]corev1.HTTPHeader{{Name: "Accept"}}, http.Header{"Host": {srv.Listener.Addr().String()}, "User-Agent": {"kube-probe/1.37"}}},
	} {
		t.Run(name, func(t *testing.T) {
			h := corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt(port), HTTPHeaders: tc.headers}}
			if err := probe.Once(t.Context(), &corev1.Probe{ProbeHandler: h, TimeoutSeconds: 5}, host, &corev1.Container{}, nil); err != nil {
				t.Fatal(err)
			}
			got.Del("Connection")
			if !reflect.DeepEqual(got, tc.want) {
				t.Errorf("sent %v, want %v", got, tc.want)
			}
		})
	}
}

// The node's proxy is for registries. Probes connect to pods directly.
func TestProbesUseNoProxy(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	rpc := grpc.NewServer()
	healthv1.RegisterHealthServer(rpc, health.NewServer())
	go func() { _ = rpc.Serve(lis) }()
	defer rpc.Stop()
	_, port := split(t, lis.Addr().String())
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the proxy was asked for %s", r.Host)
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer proxy.Close()
	t.Setenv("HTTPS_PROXY", proxy.URL)
	// Loopback addresses never use a proxy, so the pod has another name for the address.
	h := corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: int32(port)}}
	if err := probe.Once(t.Context(), &corev1.Probe{ProbeHandler: h, TimeoutSeconds: 5}, "0.0.0.0", &corev1.Container{}, nil); err != nil {
		t.Error(err)
	}
}

func TestHookAcceptsAnyStatusAndFallsBackToHTTP(t *testing.T) {
	var asked []string
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.Path+" "+r.UserAgent()+" "+r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer srv.Close()
	host, port := split(t, strings.TrimPrefix(srv.URL, "http://"))
	for _, scheme := range []corev1.URIScheme{corev1.URISchemeHTTP, corev1.URISchemeHTTPS} {
		h := &corev1.HTTPGetAction{Port: intstr.FromInt(port), Path: "/hook", Scheme: scheme, HTTPHeaders: []corev1.HTTPHeader{{Name: "Authorization", Value: "x"}}}
		err, warning := probe.Call(t.Context(), h, host, &corev1.Container{}), (*probe.Warning)(nil)
		if errors.As(err, &warning) != (scheme == corev1.URISchemeHTTPS) || (warning == nil && err != nil) {
			t.Errorf("%s: %v", scheme, err)
		}
	}
	// Credentials for HTTPS are not sent over HTTP.
	if want := []string{"/hook kube-lifecycle/1.37 x", "/hook kube-lifecycle/1.37 "}; !reflect.DeepEqual(asked, want) {
		t.Errorf("asked %q, want %q", asked, want)
	}
	if err := probe.Call(t.Context(), &corev1.HTTPGetAction{Port: intstr.FromInt(closedPort(t))}, host, &corev1.Container{}); err == nil {
		t.Error("a hook that reaches nobody succeeds")
	}
}
