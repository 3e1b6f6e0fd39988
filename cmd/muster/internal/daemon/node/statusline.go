package node

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/notify"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// statusInterval is how often a starting node checks that it can read from the cluster.
const statusInterval = 5 * time.Second

// reportOutage says in `systemctl status` that a starting node cannot read from the cluster, until it can or stop is
// called. Alongside a server, the server reports that.
func (c *Config) reportOutage(ctx context.Context) (stop func()) {
	if c.BesideServer {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() {
		var line notify.Line
		defer line.Set("")
		for wait.Sleep(ctx, statusInterval) {
			outage := c.outage(ctx)
			if outage == "" || ctx.Err() != nil {
				return
			}
			line.Set(outage)
		}
	})
	return func() {
		cancel()
		reporter.Wait()
	}
}

// outage returns why the node cannot read its Node. It returns "" if a server responds, even with a denial.
func (c *Config) outage(ctx context.Context) string {
	client, m, err := c.dial(netip.Addr{})
	if err != nil {
		return "" // The node has not joined, or reports the error itself.
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, statusInterval)
	defer cancel()
	_, err = sdk.Get[*corev1.Node](ctx, client, "", m.Name)
	if err == nil || apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) {
		return ""
	}
	return fmt.Sprintf("No pod can start, because this node cannot reach a server that has a quorum. Start the servers (%s), or repair the network. "+
		"`muster doctor` checks the connections", strings.Join(m.APIAddresses, ", "))
}
