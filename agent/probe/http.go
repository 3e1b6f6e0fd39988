package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/musterhq/muster/internal/transport/quiet"
	"github.com/musterhq/muster/internal/version"
)

const (
	// maxBody is how much of a response body is read before the connection is closed.
	maxBody = 10 << 10
	// maxHeader bounds the response headers.
	maxHeader = 1 << 20
	// dialTimeout is that of http.DefaultTransport, which kubelet's hooks use.
	dialTimeout = 30 * time.Second
)

// statusError is the HTTP status code of a failed probe.
type statusError int

// Error implements error.
func (e statusError) Error() string {
	return fmt.Sprintf("HTTP probe failed with statuscode: %d", int(e))
}

// get succeeds with any status from 200 to 399.
func get(ctx context.Context, h *corev1.HTTPGetAction, ip string, c *corev1.Container, limit time.Duration) error {
	req, err := request(ctx, h, ip, c, "probe")
	if err != nil {
		return &UnknownError{err}
	}
	client := &http.Client{Transport: transport(), CheckRedirect: sameHost, Timeout: limit}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	if err != nil {
		return err
	}
	if resp.StatusCode >= 300 && resp.StatusCode < 400 {
		return &Warning{fmt.Sprintf("Probe terminated redirects, Response body: %s", body)}
	}
	if resp.StatusCode < 200 || resp.StatusCode >= 400 {
		return statusError(resp.StatusCode)
	}
	return nil
}

// Call runs an HTTP lifecycle hook, for which any response is a success. Like kubelet, it falls back from
// HTTPS to HTTP and returns a Warning.
func Call(ctx context.Context, h *corev1.HTTPGetAction, ip string, c *corev1.Container) error {
	req, err := request(ctx, h, ip, c, "lifecycle")
	if err != nil {
		return err
	}
	client := &http.Client{Transport: transport(), CheckRedirect: sameHost}
	resp, err := client.Do(req)
	var warning error
	if err != nil && strings.Contains(err.Error(), "server gave HTTP response to HTTPS client") {
		warning = &Warning{fmt.Sprintf("request to HTTPS lifecycle hook %s got HTTP response, retry with HTTP succeeded", req.URL.Host)}
		req.URL.Scheme = "http"
		req.Header.Del("Authorization")
		resp, err = client.Do(req)
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, maxBody))
	return warning
}

// transport speaks HTTP/2 with servers that offer it over TLS. Like kubelet's it uses
// no proxy, and does not verify the certificates of containers.
func transport() *http.Transport {
	return utilnet.SetTransportDefaults(&http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, Proxy: http.ProxyURL(nil),
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxHeader,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return quiet.Dial(ctx, network, address)
		},
	})
}

// request builds the HTTP request. The pod's httpHeaders override the default headers.
func request(ctx context.Context, h *corev1.HTTPGetAction, ip string, c *corev1.Container, purpose string) (*http.Request, error) {
	number, err := port(h.Port, c)
	if err != nil {
		return nil, err
	}
	host := cmp.Or(h.Host, ip)
	target, err := url.Parse(h.Path)
	if err != nil {
		target = &url.URL{Path: h.Path}
	}
	target.Scheme, target.Host = strings.ToLower(string(h.Scheme)), net.JoinHostPort(host, number)
	target.Scheme = cmp.Or(target.Scheme, "http")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return nil, err
	}
	for _, header := range h.HTTPHeaders {
		req.Header.Add(header.Name, header.Value)
	}
	if _, ok := req.Header["User-Agent"]; !ok {
		req.Header.Set("User-Agent", userAgent(purpose))
	}
	if accept, ok := req.Header["Accept"]; !ok {
		req.Header.Set("Accept", "*/*")
	} else if accept[0] == "" {
		req.Header.Del("Accept")
	}
	req.Host = req.Header.Get("Host")
	return req, nil
}

// userAgent returns kubelet's User-Agent, with the Kubernetes version that nodes report.
func userAgent(purpose string) string {
	return "kube-" + purpose + "/" + version.KubernetesMajor + "." + version.KubernetesMinor
}

// sameHost follows redirects on the probed host only. A redirect to another host is a success.
func sameHost(req *http.Request, via []*http.Request) error {
	if req.URL.Hostname() != via[0].URL.Hostname() {
		return http.ErrUseLastResponse
	}
	if len(via) >= 10 {
		return errors.New("stopped after 10 redirects")
	}
	return nil
}
