//go:build long

package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
)

// dial calls the servers as the administrator, from a node.
func (c *cluster) dial() *sdk.Client {
	admin, err := harness.Administrator(c.servers[0].Path("/var/lib/muster/server/kubeconfig"))
	if err != nil {
		c.t.Fatal(err)
	}
	// On a busy machine, a server can be silent for a second. The client would then fail over, and fail its pending write.
	config := sdk.Config{TLS: admin.PeerTLS(pki.IsServer, "h2"), Dialer: c.nodes[0].Dial, ProbeTimeout: poll.Limit}
	for _, m := range c.servers {
		config.Servers = append(config.Servers, m.Address+":6442")
	}
	client, err := sdk.Dial(config)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

// load writes objects and requests each target, 20 times a second.
// end checks that nothing has failed, and that every write is stored.
func (c *cluster) load(targets ...target) (end func()) {
	t, client := c.t, c.dial()
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	var writes, requests, failures atomic.Int64
	repeat := func(count *atomic.Int64, do func(context.Context) error) {
		group.Go(func() {
			pace := time.NewTicker(50 * time.Millisecond)
			defer pace.Stop()
			for ; ctx.Err() == nil; <-pace.C {
				call, done := context.WithTimeout(context.WithoutCancel(ctx), poll.Limit)
				if err := do(call); err == nil {
					count.Add(1)
				} else if failures.Add(1) <= 10 {
					t.Errorf("%s: %v", time.Now().Format(time.TimeOnly), err)
				}
				done()
			}
		})
	}
	written := 0
	repeat(&writes, func(ctx context.Context) error {
		written++
		return c.write(ctx, client, fmt.Sprint("load-", written))
	})
	for _, target := range targets {
		repeat(&requests, target.request)
	}
	t.Cleanup(group.Wait)
	return func() {
		cancel()
		group.Wait()
		var found int64
		for _, err := range sdk.All[*corev1.ConfigMap](t.Context(), client, sdk.ListOptions{Namespace: "default", LabelSelector: "load"}) {
			found++
			if err != nil {
				t.Fatal(err)
			}
		}
		t.Logf("%d writes, %d requests, %d failures", writes.Load(), requests.Load(), failures.Load())
		if found != writes.Load() || found == 0 {
			t.Errorf("%d of the writes are there", found)
		}
	}
}

// write tries nothing again, but for the one write that was on its way to a server that crashed:
// nobody can answer that, and the SDK leaves it to the caller to find out.
func (c *cluster) write(ctx context.Context, client *sdk.Client, name string) error {
	object := &corev1.ConfigMap{Namespace: "default", Name: name, Labels: map[string]string{"load": ""}}
	_, err := sdk.Create(ctx, client, object)
	if !sdk.OutcomeUnknown(err) {
		return err
	}
	if !c.crashed.Swap(false) {
		return err
	}
	c.t.Logf("a crash has cost the answer to %s, which is sent again", name)
	if _, err = sdk.Create(ctx, client, object); apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// target is an HTTP server, and the machine that sends requests to it.
type target struct {
	from    *machines.Machine
	address string
	// host is the Host header, if it differs from the address.
	host string
	// body matches a correct response.
	body *regexp.Regexp
}

// request sends one request, on a new connection.
func (target target) request(ctx context.Context) error {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return target.from.Dial(ctx, address) }
	transport := &http.Transport{DisableKeepAlives: true, DialContext: dial}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+target.address, nil)
	if err != nil {
		return err
	}
	request.Host = target.host
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("request %s from %s: %w", target.address, target.from.Name, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK || !target.body.Match(body) {
		return errors.Join(fmt.Errorf("%s responded to %s with %s: %q", target.address, target.from.Name, response.Status, body), err)
	}
	return nil
}
