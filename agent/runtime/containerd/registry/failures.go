package registry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// failures records the error of each host. containerd reports one error for all hosts and prefers "not
// found", so a mirror that lacks the image would hide the error of the image's own registry.
type failures struct {
	mu     sync.Mutex
	byHost map[string]error
}

// recordingTransport records the result of each request.
type recordingTransport struct {
	next     http.RoundTripper
	failures *failures
}

// RoundTrip implements http.RoundTripper.
func (w recordingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	response, err := w.next.RoundTrip(req)
	w.failures.record(req.URL.Host, response, err)
	return response, err
}

// record keeps each host's last result, because the first may only be an authentication challenge.
func (f *failures) record(host string, response *http.Response, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	if err == nil && response.StatusCode >= http.StatusBadRequest && response.StatusCode != http.StatusNotFound {
		err = statusError(response)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.byHost, host)
		return
	}
	if f.byHost == nil {
		f.byHost = map[string]error{}
	}
	f.byHost[host] = err
}

func statusError(response *http.Response) error {
	return fmt.Errorf("%d %s", response.StatusCode, http.StatusText(response.StatusCode))
}

// addTo adds to containerd's error those of the hosts whose URLs it does not name.
func (f *failures) addTo(err error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := err.Error()
	var hidden []error
	for _, host := range slices.Sorted(maps.Keys(f.byHost)) {
		if !strings.Contains(text, "://"+host) {
			hidden = append(hidden, fmt.Errorf("%s: %w", host, f.byHost[host]))
		}
	}
	if len(hidden) == 0 {
		return err
	}
	return &hostErrors{reported: err, hidden: hidden}
}

// hostErrors is containerd's error, followed by the errors that containerd has omitted.
type hostErrors struct {
	reported error
	hidden   []error
}

// Error implements error.
func (e *hostErrors) Error() string { return e.reported.Error() + "; " + e.Hidden() }

// Unwrap returns all errors.
func (e *hostErrors) Unwrap() []error { return append([]error{e.reported}, e.hidden...) }

// Hidden lists the omitted errors. Package image reads it to find the cause of a failed pull.
func (e *hostErrors) Hidden() string {
	var texts []string
	for _, err := range e.hidden {
		texts = append(texts, err.Error())
	}
	return strings.Join(texts, "; ")
}
