package metricshistory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

const (
	// Only the backends with the most requests are recorded, and fewer of them with latency buckets. That
	// leaves part of a namespace's series limit for its pods.
	maxBackends   = 500
	maxHistograms = 200
	// maxResponse limits a proxy's metrics, in bytes.
	maxResponse = 16 << 20

	routePrefix = "muster_ingress_"
)

// backendKey identifies a routing object and one of its Services.
type backendKey struct{ namespace, kind, name, service string }

// backend has a proxy's counters for one backendKey.
type backend struct {
	backendKey
	// requests and ignored are indexed by the first digit of the status code. total is the sum of requests.
	requests, ignored          [6]float64
	total, sent, streams, hung float64
	// errors is by reason, and endpointErrors by address.
	errors, endpointErrors map[string]float64
	latency                *dto.Histogram
}

func newClient(dial func(ctx context.Context, address string) (net.Conn, error)) *http.Client {
	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	if dial != nil {
		transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport, CheckRedirect: noRedirect, Timeout: callTimeout}
}

// sampleRoutes records the counters of the node's ingress proxies. A node has two during a rollout.
func (s *Sampler) sampleRoutes(ctx context.Context, pods []pod.Snapshot) error {
	var errs []error
	for _, p := range pods {
		if p.Pod.Namespace != ingressconfig.Namespace || p.Pod.Labels[ingressconfig.ProxyLabel] != ingressconfig.ProxyName || !isReady(p.Status) || p.Status.PodIP == "" {
			continue
		}
		backends, err := s.scrape(ctx, p.Status.PodIP)
		if err == nil {
			// The readers of a route's namespace may not see the names of pods in another.
			uid := string(p.Pod.UID)
			err = s.addBackends(labels.FromStrings("node", s.cfg.Node, "job", ingressconfig.ProxyName, "proxy", uid[:min(len(uid), 8)]), backends)
		}
		if err != nil && p.Pod.DeletionTimestamp == nil {
			errs = append(errs, fmt.Errorf("pod %s/%s: %w", p.Pod.Namespace, p.Pod.Name, err))
		}
	}
	return errors.Join(errs...)
}

func (s *Sampler) scrape(ctx context.Context, ip string) (map[backendKey]*backend, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(ip, strconv.Itoa(ingressconfig.StatusPort))+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	format := expfmt.NewFormat(expfmt.TypeProtoDelim)
	request.Header.Set("Accept", string(format))
	response, err := s.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK || expfmt.ResponseFormat(response.Header).FormatType() != expfmt.TypeProtoDelim {
		return nil, fmt.Errorf("read /metrics: status %d with content type %q", response.StatusCode, response.Header.Get("Content-Type"))
	}
	backends := map[backendKey]*backend{}
	for decoder := expfmt.NewDecoder(http.MaxBytesReader(nil, response.Body, maxResponse), format); ; {
		var family dto.MetricFamily
		if err := decoder.Decode(&family); errors.Is(err, io.EOF) {
			return backends, nil
		} else if err != nil {
			return nil, fmt.Errorf("read /metrics (at most %d MiB): %w", maxResponse>>20, err)
		}
		if name, ok := strings.CutPrefix(family.GetName(), routePrefix); ok {
			for _, m := range family.Metric {
				count(backends, name, m)
			}
		}
	}
}

// count adds one of the proxy's series to its backend.
func count(backends map[backendKey]*backend, name string, m *dto.Metric) {
	label := func(name string) string {
		for _, l := range m.Label {
			if l.GetName() == name {
				return l.GetValue()
			}
		}
		return ""
	}
	of := func() *backend {
		key := backendKey{label("namespace"), label("kind"), label("name"), label("service")}
		if backends[key] == nil {
			backends[key] = &backend{backendKey: key, errors: map[string]float64{}, endpointErrors: map[string]float64{}}
		}
		return backends[key]
	}
	switch value := m.GetCounter().GetValue(); name {
	case "requests_total":
		b := of()
		b.requests[classOf(label("code"))] += value
		b.total += value
	case "ignored_requests_total":
		of().ignored[classOf(label("code"))] += value
	case "endpoint_errors_total":
		of().endpointErrors[label("endpoint")] = value
	case "errors_total":
		of().errors[label("reason")] = value
	case "sent_bytes_total":
		of().sent = value
	case "hung_requests_total":
		of().hung = value
	case "streams_total":
		of().streams = value
	case "request_duration_seconds":
		of().latency = m.GetHistogram()
	}
}

// classOf returns the first digit of a status code. A backend can send codes up to 999.
func classOf(code string) int {
	n, _ := strconv.Atoi(code)
	return min(max(n/100, 1), 5)
}

func (s *Sampler) addBackends(proxy labels.Labels, backends map[backendKey]*backend) error {
	busiest := slices.SortedFunc(maps.Values(backends), func(a, b *backend) int {
		return cmp.Or(cmp.Compare(b.total+b.streams, a.total+a.streams),
			cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name), cmp.Compare(a.service, b.service), cmp.Compare(a.kind, b.kind))
	})
	for rank, b := range busiest[:min(len(busiest), maxBackends)] {
		base := with(proxy, "namespace", b.namespace, "kind", b.kind, "name", b.name, "service", b.service)
		s.addCounters(base, b)
		if b.latency != nil {
			s.addLatency(base, b.latency, rank < maxHistograms)
		}
	}
	if len(busiest) > maxBackends {
		return fmt.Errorf("only the busiest %d of %d route backends are recorded", maxBackends, len(busiest))
	}
	return nil
}

func (s *Sampler) addCounters(base labels.Labels, b *backend) {
	s.add(base, routePrefix+"sent_bytes_total", b.sent)
	if b.hung > 0 {
		s.add(base, routePrefix+"hung_requests_total", b.hung)
	}
	if b.streams > 0 {
		s.add(base, routePrefix+"streams_total", b.streams)
	}
	for reason, n := range b.errors {
		s.add(base, routePrefix+"errors_total", n, "reason", reason)
	}
	for address, n := range b.endpointErrors {
		s.add(base, routePrefix+"endpoint_errors_total", n, "endpoint", address)
	}
	for class, n := range b.ignored {
		if n > 0 {
			s.add(base, routePrefix+"ignored_requests_total", n, "code", strconv.Itoa(class)+"xx")
		}
	}
	for class, n := range b.requests {
		// The usual classes start at zero, because rate() misses the first value of a series.
		if n > 0 || (b.total > 0 && (class == 2 || class >= 4)) {
			s.add(base, routePrefix+"requests_total", n, "code", strconv.Itoa(class)+"xx")
		}
	}
}

func (s *Sampler) addLatency(base labels.Labels, h *dto.Histogram, buckets bool) {
	const name = routePrefix + "request_duration_seconds"
	s.add(base, name+"_sum", h.GetSampleSum())
	s.add(base, name+"_count", float64(h.GetSampleCount()))
	if !buckets {
		return
	}
	for _, b := range h.Bucket {
		s.add(base, name+"_bucket", float64(b.GetCumulativeCount()), "le", labels.FormatOpenMetricsFloat(b.GetUpperBound()))
	}
	s.add(base, name+"_bucket", float64(h.GetSampleCount()), "le", "+Inf")
}
