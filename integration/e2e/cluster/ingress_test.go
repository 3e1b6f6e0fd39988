//go:build e2e

package cluster_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/util/cert"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

const siteHost = "site.example.com"

// visitor asks the example's site at one address.
type visitor struct{ *http.Client }

func visit(t *testing.T, address string, roots *x509.CertPool, keepAlive bool) visitor {
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: !keepAlive,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, net.JoinHostPort(address, "443"))
		},
	}
	t.Cleanup(transport.CloseIdleConnections)
	return visitor{&http.Client{Transport: transport, Timeout: poll.Limit}}
}

// get returns what the backend says, and the address that the request came from.
func (v visitor) get(ctx context.Context) (body, from string, err error) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
		from, _, _ = net.SplitHostPort(c.Conn.LocalAddr().String())
	}})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+siteHost+"/headers", nil)
	if err != nil {
		return "", "", err
	}
	response, err := v.Do(request)
	if err != nil {
		return "", "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && !strings.HasPrefix(string(text), "I'm site-") {
		err = fmt.Errorf("answered %s: %q", response.Status, text)
	}
	return string(text), from, err
}

// applySite applies the example with a certificate, and returns what trusts that.
func applySite(t *testing.T) *x509.CertPool {
	chain, key, err := cert.GenerateSelfSignedCertKey(siteHost, nil, nil)
	crt, keyFile := filepath.Join(t.TempDir(), "crt"), filepath.Join(t.TempDir(), "key")
	if err := errors.Join(err, os.WriteFile(crt, chain, 0o600), os.WriteFile(keyFile, key, 0o600)); err != nil {
		t.Fatal(err)
	}
	kubectl(t, "create", "namespace", "site")
	t.Cleanup(func() {
		if t.Failed() {
			for _, look := range []string{"get ingresses,services,pods,events -A", "-n muster-ingress logs daemonset/proxy --tail=30"} {
				out, err := cluster.Kubectl(contextOf(t), harness.OwnKubectl(), "", strings.Fields(look)...)
				t.Log(out, err)
			}
		}
		deleteNamespace(t, "site")
		// The proxies are removed with the last route.
		poll.NoError(t, proxiesGone)
	})
	kubectl(t, "-n", "site", "create", "secret", "tls", "site-tls", "--cert", crt, "--key", keyFile)
	kubectl(t, "-n", "site", "apply", "-f", filepath.Join(harness.Root(), "deploy", "examples", "ingress"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(chain)
	return roots
}

func proxiesGone() error {
	out, err := cluster.Kubectl(context.Background(), harness.OwnKubectl(), "", "get", "namespace", "muster-ingress", "--ignore-not-found")
	if err == nil && out != "" {
		return fmt.Errorf("left: %s", out)
	}
	return err
}

func TestIngress(t *testing.T) {
	t.Parallel()
	roots := applySite(t)
	kubectl(t, "-n", "site", "rollout", "status", "deployment/site")
	var addresses []string
	poll.NoError(t, func() error {
		addresses = strings.Fields(kubectl(t, "-n", "site", "get", "ingress", "site", "-o", "jsonpath={.status.loadBalancer.ingress[*].ip}"))
		if len(addresses) != 2 {
			return fmt.Errorf("the Ingress is at %v, and there are two nodes", addresses)
		}
		for _, address := range addresses {
			body, from, err := visit(t, address, roots, false).get(t.Context())
			if err != nil {
				return err
			}
			if !strings.Contains(body, "X-Forwarded-For: "+from+"\r\n") {
				return fmt.Errorf("the backend does not see the client %s: %s", from, body)
			}
		}
		return nil
	})

	stop := keepVisiting(t, visit(t, addresses[0], roots, true), visit(t, addresses[1], roots, true), visit(t, addresses[0], roots, false))
	for _, rolled := range [][2]string{{"site", "deployment/site"}, {"muster-ingress", "daemonset/proxy"}} {
		before := strings.Fields(kubectl(t, "-n", rolled[0], "get", "pods", "-o", "name"))
		kubectl(t, "-n", rolled[0], "rollout", "restart", rolled[1])
		kubectl(t, append([]string{"-n", rolled[0], "wait", "--for=delete"}, before...)...)
	}
	stop()

	kubectl(t, "-n", "site", "delete", "ingress", "site")
	poll.NoError(t, func() error {
		for _, address := range addresses {
			if conn, err := net.DialTimeout("tcp", net.JoinHostPort(address, "443"), time.Second); err == nil {
				return errors.Join(fmt.Errorf("%s still takes connections", address), conn.Close())
			}
		}
		return nil
	})
}

// keepVisiting has each visitor ask up to a hundred times a second until stop is called. No
// request may fail.
func keepVisiting(t *testing.T, visitors ...visitor) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	var answered atomic.Int64
	for _, v := range visitors {
		all.Go(func() {
			for pace := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-pace {
				if _, _, err := v.get(context.WithoutCancel(ctx)); err != nil {
					t.Errorf("after %d answers: %v", answered.Load(), err)
					return
				}
				answered.Add(1)
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		all.Wait()
		t.Logf("%d answers", answered.Load())
	})
	t.Cleanup(stop)
	return stop
}
