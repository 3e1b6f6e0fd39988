package acme

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

const (
	probeInterval = 250 * time.Millisecond
	probeTimeout  = 5 * time.Second
	// serveTimeout is how long the proxies have to start serving a challenge.
	serveTimeout = time.Minute
	// startTimeout is how long a challenge waits for the proxies that are not ready. Their nodes may be down.
	startTimeout = 30 * time.Second
	// serviceRulesDelay is how long the nodes need to forward a new port to the proxies, or a port to a new proxy.
	serviceRulesDelay = time.Second
)

// prober verifies that challenges are served before the issuer validates them, because failed validations are
// rate-limited. Servers may be unable to reach public or pod addresses, so it probes each proxy through the
// API server and the node's agent, as `kubectl proxy` does.
type prober struct {
	api      http.RoundTripper
	services *informer.Informer[*corev1.Service]
	slices   *informer.Informer[*discoveryv1.EndpointSlice]
	sets     *informer.Informer[*appsv1.DaemonSet]
}

func newProber(api http.RoundTripper, caches *controller.Caches) *prober {
	return &prober{
		api:      api,
		services: controller.Cache[*corev1.Service](caches),
		slices:   controller.Cache[*discoveryv1.EndpointSlice](caches),
		sets:     controller.Cache[*appsv1.DaemonSet](caches),
	}
}

// await returns when a frontend has port 80 and all its proxies serve the challenge. Proxies load a shard
// atomically, so one challenge stands for all. publish is called before each probe.
func (p *prober) await(ctx context.Context, frontend string, c ingressconfig.Challenge, publish func() error) error {
	began := time.Now()
	isNew := p.open(frontend) == nil
	serving := map[string]bool{}
	var last error
	err := utilwait.PollUntilContextTimeout(ctx, probeInterval, serveTimeout, true, func(context.Context) (bool, error) {
		last = publish()
		if last == nil {
			last = p.round(ctx, frontend, c, serving)
		}
		// A node rejects connections until its own proxy is ready, and the host's DNS record may name that node.
		if len(serving) < p.desiredProxies() && time.Since(began) < startTimeout {
			isNew = true
			last = cmp.Or(last, errors.New("a proxy is starting"))
		}
		return last == nil, nil
	})
	if err != nil {
		// Do not wrap the error, or Explain would treat it as a failure to reach the issuer.
		return fmt.Errorf("the challenge self-check failed, so validation was not requested: %s. Check the proxies with `kubectl get pods,services -n %s`",
			last.Error(), ingressconfig.Namespace)
	}
	if isNew {
		wait.Sleep(ctx, serviceRulesDelay)
	}
	return ctx.Err()
}

func (p *prober) desiredProxies() (count int) {
	for _, set := range p.sets.Lister(ingressconfig.Namespace).List(labels.Everything()) {
		count += int(set.Status.DesiredNumberScheduled)
	}
	return count
}

// open returns port 80 of a frontend's Service, or nil until the load balancer has assigned it.
func (p *prober) open(frontend string) *corev1.ServicePort {
	s, ok := p.services.Get(ingressconfig.Namespace, frontend)
	if !ok || !hasChallengePort(s, s.Status.LoadBalancer.Ingress) {
		return nil
	}
	return &s.Spec.Ports[slices.IndexFunc(s.Spec.Ports, isChallengePort)]
}

// round probes the proxies that have not served the challenge yet.
func (p *prober) round(ctx context.Context, frontend string, c ingressconfig.Challenge, serving map[string]bool) error {
	port := p.open(frontend)
	if port == nil {
		return fmt.Errorf("port 80 of Service %s/%s is not open", ingressconfig.Namespace, frontend)
	}
	proxies := p.endpoints(ingressconfig.Namespace, frontend, port.Name, func(e discoveryv1.Endpoint) string {
		return ptr.Deref(e.TargetRef, corev1.ObjectReference{}).Name
	})
	if len(proxies) == 0 {
		return errors.New("no proxy is ready")
	}
	for _, proxy := range proxies {
		if serving[proxy] {
			continue
		}
		if err := p.query(ctx, proxy, c); err != nil {
			return fmt.Errorf("proxy %s: %w", proxy, err)
		}
		serving[proxy] = true
	}
	return nil
}

// endpoints returns the ready endpoints of a Service port, as host:port.
func (p *prober) endpoints(namespace, service, portName string, host func(discoveryv1.Endpoint) string) (out []string) {
	for _, s := range p.slices.Lister(namespace).List(labels.SelectorFromSet(labels.Set{discoveryv1.LabelServiceName: service})) {
		i := slices.IndexFunc(s.Ports, func(p discoveryv1.EndpointPort) bool { return ptr.Deref(p.Name, "") == portName && p.Port != nil })
		for _, e := range s.Endpoints {
			if i >= 0 && len(e.Addresses) > 0 && ptr.Deref(e.Conditions.Ready, true) {
				out = append(out, net.JoinHostPort(host(e), strconv.Itoa(int(*s.Ports[i].Port))))
			}
		}
	}
	return out
}

// query fetches a challenge from a proxy, through the first API server that works.
func (p *prober) query(ctx context.Context, proxy string, c ingressconfig.Challenge) error {
	err := errors.New("no API server is known")
	for _, server := range p.endpoints(metav1.NamespaceDefault, "kubernetes", "https", func(e discoveryv1.Endpoint) string { return e.Addresses[0] }) {
		if err = p.queryThrough(ctx, server, proxy, c); err == nil {
			break
		}
	}
	return err
}

func (p *prober) queryThrough(ctx context.Context, server, proxy string, c ingressconfig.Challenge) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	through := url.URL{Scheme: "https", Host: server,
		Path: "/api/v1/namespaces/" + ingressconfig.Namespace + "/pods/" + proxy + "/proxy/.well-known/acme-challenge/" + c.Token}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, through.String(), nil)
	if err != nil {
		return err
	}
	req.Host = c.Host
	resp, err := p.api.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, int64(len(c.Answer))+1))
	if err == nil && (resp.StatusCode != http.StatusOK || string(body) != c.Answer) {
		return fmt.Errorf("unexpected response with status %d", resp.StatusCode)
	}
	return err
}
