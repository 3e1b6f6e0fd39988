package podscrape

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/transport/quiet"
	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
)

const (
	// minInterval is the shortest time between two scrapes of a target.
	minInterval = time.Second
	// waitTimeout is how long a request waits for a scrape. A later result serves the next request.
	waitTimeout   = time.Second
	scrapeTimeout = 5 * time.Second
	// slowScrape is the duration above which requests use the previous scrape. Waiting for every slow pod would
	// occupy the controller's workers, and delay the autoscalers of other namespaces.
	slowScrape = 200 * time.Millisecond
	// interestTTL is how long a metric is scraped after it was last requested.
	interestTTL = time.Minute
	// maxNames is how many metric names a target tracks. The least recently requested are dropped first.
	maxNames = 64
	// bytesPerSecond is the average rate at which the node reads responses, which bounds the CPU time for parsing.
	// A namespace may be ahead of its share by bytesCredit.
	bytesPerSecond, bytesCredit = 16 << 20, 64 << 20
)

var errShare = fmt.Errorf(
	"the responses of the namespace's pods exceed its share of the node's limit of %d MiB a second: expose fewer metrics",
	bytesPerSecond>>20)

// target is the scrape state of one URL of one pod.
type target struct {
	url      string
	tenant   string      // the namespace that is charged
	maySleep func() bool // whether the pod has the annotation for sleep

	mu       sync.Mutex
	metrics  map[string]*metric
	started  time.Time     // the last scrape
	scraping chan struct{} // non-nil during a scrape, and closed after it
	slow     bool          // the last scrape exceeded slowScrape, so requests do not wait
	err      error         // of the last scrape
}

// want registers or renews the interest in metrics.
func (t *target) want(names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range names {
		if t.metrics[name] == nil {
			t.metrics[name] = &metric{}
		}
		t.metrics[name].requested = time.Now()
	}
	for len(t.metrics) > maxNames {
		delete(t.metrics, slices.MinFunc(slices.Collect(maps.Keys(t.metrics)), func(a, b string) int {
			return t.metrics[a].requested.Compare(t.metrics[b].requested)
		}))
	}
}

// expire drops the metrics that are no longer requested, and reports whether none is left.
func (t *target) expire() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.metrics, func(_ string, m *metric) bool { return time.Since(m.requested) >= interestTTL })
	return len(t.metrics) == 0
}

// refresh starts a scrape unless one is recent or in progress. It returns a channel that is closed when the
// samples are current, and whether the target is too slow for a request to wait.
func (s *Scraper) refresh(t *target) (current <-chan struct{}, slow bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.scraping != nil {
		return t.scraping, t.slow
	}
	done, names, now := make(chan struct{}), slices.Collect(maps.Keys(t.metrics)), time.Now()
	scrape := func() {
		defer close(done)
		found, err := s.fetch(t, names)
		t.finish(found, err)
	}
	if now.Sub(t.started) >= minInterval && s.start(scrape) {
		t.started, t.scraping = now, done
	} else {
		close(done)
	}
	return done, t.slow
}

func (t *target) finish(found map[string]*scraped, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.scraping, t.err, t.slow = nil, err, time.Since(t.started) > slowScrape
	for name, s := range found {
		if m := t.metrics[name]; m != nil {
			m.add(t.started, s)
		}
	}
}

// fetch scrapes a target. It calls the transport directly, which follows no redirects.
func (s *Scraper) fetch(t *target, names []string) (map[string]*scraped, error) {
	if !s.bytes.Allows(t.tenant) {
		return nil, errShare
	}
	ctx, cancel := context.WithTimeout(quiet.When(s.life, t.maySleep), scrapeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, t.url, nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Accept": {"text/plain;version=0.0.4"}, "User-Agent": {"muster-agent"}}
	response, err := s.transport.RoundTrip(request)
	var network *net.OpError
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("no response within %s", scrapeTimeout)
	case errors.As(err, &network):
		return nil, network.Err
	case err != nil: // The error may quote the response.
		return nil, errors.New("no valid HTTP response: check the port and prometheus.io/scheme")
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %d", response.StatusCode)
	}
	return parse(chargedReader{response.Body, &s.bytes, t.tenant}, names)
}

// chargedReader fails when its tenant has exceeded the budget.
type chargedReader struct {
	body   io.Reader
	budget *fair.Budget
	tenant string
}

func (r chargedReader) Read(p []byte) (int, error) {
	if !r.budget.Allows(r.tenant) {
		return 0, errShare
	}
	n, err := r.body.Read(p)
	r.budget.Charge(r.tenant, float64(n))
	return n, err
}

// read returns the value of the first of the names that the pod exposes. See sources.
func (t *target) read(names []string, selects func(labels.Labels) bool) (*podscrapev1.Reading, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		return nil, fmt.Errorf("scrape %.200s: %w", t.url, t.err)
	}
	for i, name := range names {
		switch m := t.metrics[name]; {
		case m == nil || len(m.times) == 0 || time.Since(m.times[len(m.times)-1]) > maxAge:
			return nil, errPending
		case m.err != nil:
			return nil, m.err
		case len(m.series) > 0 && (i == 0 || m.counter):
			return m.read(selects)
		}
	}
	return &podscrapev1.Reading{}, nil
}
