// Package podscrape reads the metrics that pods expose in Prometheus' text format.
//
// A pod is scraped when an API server requests one of its metrics for an autoscaler, and only the requested
// metrics are kept. Recent samples are held in memory, so autoscaling does not depend on the metrics history.
// Metrics that were requested in the last minute, or that a pod's annotation names, are also recorded in the
// history. Without requests and annotations, the package does nothing.
package podscrape

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	klabels "k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/custommetric"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/process/wait"
	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
)

// Config is what New needs.
type Config struct {
	Node string
	// Pod and Pods return the pods that are assigned to the node.
	Pod  func(namespace, name string) (*corev1.Pod, bool)
	Pods func() []*corev1.Pod
	// Address returns the IP address that the node gave a pod. A pod's status is not trusted, because anyone
	// who may write it could otherwise direct the agent to any address.
	Address func(types.UID) (netip.Addr, bool)
	// Dial opens connections to pods; nil is TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// History records the samples. It may be nil.
	History Batch
	Logger  *slog.Logger
}

// Scraper implements PodScrapeService. It is safe for concurrent use.
type Scraper struct {
	podscrapev1.UnimplementedPodScrapeServiceServer
	cfg       Config
	transport *http.Transport
	wake      chan struct{}
	bytes     fair.Budget // of responses, by namespace
	recorder  recorder    // used only by Run

	mu      sync.Mutex
	targets map[targetKey]*target

	life     context.Context
	end      context.CancelFunc
	starting sync.Mutex // orders the start of scrapes and end
	scrapes  sync.WaitGroup
}

type targetKey struct {
	pod types.UID
	url string
}

// New returns a Scraper. Run must follow.
func New(cfg Config) *Scraper {
	s := &Scraper{cfg: cfg, wake: make(chan struct{}, 1), targets: map[targetKey]*target{}, transport: &http.Transport{
		DialContext: cfg.Dial, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxLine,
		TLSHandshakeTimeout: scrapeTimeout,
		// As for probes, the certificate is not verified: the pod is on this node, and gets no credentials.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}}
	s.bytes.Rate, s.bytes.Credit = bytesPerSecond, bytesCredit
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// start runs a scrape in a goroutine, unless Run has ended.
func (s *Scraper) start(scrape func()) bool {
	s.starting.Lock()
	defer s.starting.Unlock()
	if s.life.Err() != nil {
		return false
	}
	s.scrapes.Go(scrape)
	return true
}

// query is a parsed ReadRequest.
type query struct {
	podNamespace string
	names        []string
	selects      func(labels.Labels) bool
	endpoint     func(*corev1.Pod) (custommetric.Endpoint, error)
}

func parseQuery(r *podscrapev1.ReadRequest) (query, error) {
	if route := r.GetRoute(); route != nil {
		endpoint := custommetric.Endpoint{
			Scheme: "http", Port: ingressconfig.StatusPort, Path: ingressconfig.ArrivalsPath, Query: "namespace=" + url.QueryEscape(r.GetNamespace()),
		}
		return query{
			podNamespace: ingressconfig.Namespace, names: []string{ingressconfig.ArrivalsMetric},
			selects: func(l labels.Labels) bool {
				return l.Get("kind") == route.GetKind() && l.Get("name") == route.GetName()
			},
			endpoint: func(*corev1.Pod) (custommetric.Endpoint, error) { return endpoint, nil },
		}, nil
	}
	if !custommetric.ValidName(r.GetMetric()) {
		return query{}, fmt.Errorf("%.200q is not a valid metric name", r.GetMetric())
	}
	selector, err := bounded.LabelSelector(r.GetSelector())
	return query{
		podNamespace: r.GetNamespace(), names: sources(r.GetMetric()), endpoint: custommetric.EndpointOf,
		selects: func(l labels.Labels) bool { return selector.Empty() || selector.Matches(klabels.Set(l.Map())) },
	}, err
}

// Read implements PodScrapeService.
func (s *Scraper) Read(ctx context.Context, r *podscrapev1.ReadRequest) (*podscrapev1.ReadResponse, error) {
	q, err := parseQuery(r)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	readings := make([]*podscrapev1.Reading, len(r.GetPods()))
	var reads sync.WaitGroup
	for i, name := range r.GetPods() {
		reads.Go(func() {
			reading, err := s.readPod(ctx, r.GetNamespace(), name, q)
			if err != nil {
				reading = &podscrapev1.Reading{Error: err.Error()}
			}
			readings[i] = reading
		})
	}
	reads.Wait()
	return &podscrapev1.ReadResponse{Readings: readings}, nil
}

func (s *Scraper) readPod(ctx context.Context, tenant, name string, q query) (*podscrapev1.Reading, error) {
	pod, ok := s.cfg.Pod(q.podNamespace, name)
	if !ok {
		return nil, errors.New("the node does not know the pod yet")
	}
	if podsleep.Sleeping(pod) {
		return nil, errors.New("the pod is sleeping")
	}
	endpoint, err := q.endpoint(pod)
	if err != nil {
		return nil, err
	}
	t, err := s.want(tenant, pod, endpoint, q.names)
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		current, slow := s.refresh(t)
		if !slow {
			wait.For(ctx, current, waitTimeout)
		}
		reading, err := t.read(q.names, q.selects)
		if !errors.Is(err, errPending) || attempt == 2 || slow {
			return reading, err
		}
		wait.Sleep(ctx, minInterval) // The first rate needs a second sample.
	}
}

// want registers an interest in a pod's metrics, and returns the target that holds them. tenant is the namespace
// that has the interest, which for an ingress proxy is not the pod's.
func (s *Scraper) want(tenant string, pod *corev1.Pod, e custommetric.Endpoint, names []string) (*target, error) {
	key, ok := s.keyOf(pod, e)
	if !ok {
		return nil, errors.New("the pod has no IP address in the pod network")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.targets[key]
	if t == nil {
		namespace, name := pod.Namespace, pod.Name
		t = &target{url: key.url, tenant: tenant, metrics: map[string]*metric{}, maySleep: func() bool {
			now, ok := s.cfg.Pod(namespace, name)
			return ok && podsleep.Enabled(now.Annotations)
		}}
		s.targets[key] = t
		s.signal()
	}
	t.want(names)
	return t, nil
}

func (s *Scraper) keyOf(pod *corev1.Pod, e custommetric.Endpoint) (targetKey, bool) {
	ip, ok := s.cfg.Address(pod.UID)
	at := url.URL{Scheme: e.Scheme, Host: netip.AddrPortFrom(ip, e.Port).String(), Path: e.Path, RawQuery: e.Query}
	return targetKey{pod.UID, at.String()}, ok && !pod.Spec.HostNetwork
}
