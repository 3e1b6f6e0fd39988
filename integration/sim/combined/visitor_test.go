//go:build long

package combined_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
)

// visitor writes numbered records through the Service or the Ingress.
type visitor struct {
	// urls has the URL through each node.
	urls     map[string]string
	sent     int
	requests sync.WaitGroup

	mu      sync.Mutex
	results []visit
	// acknowledged counts the records of each store, which is a PVC or the files of a container.
	acknowledged map[string]int
}

// visit is one request.
type visit struct {
	began time.Time
	err   error
	// lost is how many acknowledged records the store lacks.
	store string
	lost  int
}

// locate finds the URLs.
func (v *visitor) locate(w *world) error {
	service, err := sdk.Get[*corev1.Service](w.ctx, w.client, w.namespace, name)
	if err != nil {
		return err
	}
	port, urls := when(w.has("ingress"), 80, service.Spec.Ports[0].NodePort), map[string]string{}
	for node, err := range sdk.All[*corev1.Node](w.ctx, w.client, sdk.ListOptions{}) {
		if err != nil {
			return err
		}
		urls[node.Name] = fmt.Sprintf("http://%s:%d/cgi-bin/write", node.Status.Addresses[0].Address, port)
	}
	v.urls = urls
	return nil
}

// serve sends the requests of one tick, and checks the responses so far.
func (v *visitor) serve(w *world) {
	troubled := w.now.count(func(p podView) bool { return p.serves }) == 0 || w.broken != "" || w.recently("blind") ||
		w.now.count(func(p podView) bool { return !p.version.good() || p.misconfigured() }) > 0
	if v.urls == nil {
		if err := v.locate(w); err != nil {
			w.violate("start", "%v", err)
			return
		}
		w.proxyStarting = w.has("ingress") // The first Ingress starts the proxy.
	}
	if w.proxyStarting {
		_, err := get("unknown.test", v.urls[proxyNode])
		w.proxyStarting = errors.As(err, new(net.Error))
	}
	if troubled || w.proxyStarting {
		w.mark("troubled")
	}
	url := v.urls[when(w.has("ingress"), proxyNode, when(w.broken == "node2", "node3", "node2"))]
	for range min(w.load, 1) * when(w.has("ingress"), 3, 1) {
		v.sent++
		record := fmt.Sprint(url, "?", v.sent)
		v.requests.Go(func() { v.write(w.namespace+".test", record) })
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, r := range v.results {
		// A container loses its own files in a crash or a reboot, but not in its sleep.
		kept := w.has("volume") || (!w.disturbed[types.UID(r.store)] && w.now.pod(types.UID(r.store)).healthy())
		switch {
		case r.lost > 0 && kept:
			w.violate("records", "%s has lost %d records", r.store, r.lost)
		case r.err != nil && r.began.After(w.marks["troubled"].Add(15*time.Second)):
			w.violate("connections", "a request from %v ago failed, although all pods are healthy: %v", time.Since(r.began), r.err)
		}
	}
	v.results = nil
}

// write appends a record to some pod's store. The response has the store's name and its number of records.
func (v *visitor) write(host, url string) {
	v.mu.Lock()
	before, result := maps.Clone(v.acknowledged), visit{began: time.Now()}
	v.mu.Unlock()
	var records int
	body, err := get(host, url)
	result.err = err
	if err == nil {
		_, result.err = fmt.Sscan(body, &result.store, &records)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if result.err == nil {
		result.lost = before[result.store] + 1 - records
		v.acknowledged[result.store]++
	}
	v.results = append(v.results, result)
}

func get(host, url string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	request.Host = host
	client := http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(body)))
	}
	return string(body), err
}

// finish waits for the open requests, and returns the number of acknowledged records.
func (v *visitor) finish() (records int) {
	v.requests.Wait()
	for _, n := range v.acknowledged {
		records += n
	}
	return records
}
