package endpoints

import (
	"context"
	"net"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
)

// directTimeout is the SDK's default for a dial.
const directTimeout = 2 * time.Second

// WithLocalFallback makes a kubeconfig for the local API proxy survive a change of the servers' addresses. kubectl uses
// the proxy, which follows the servers. muster commands connect directly, and use the proxy only if that fails.
func WithLocalFallback(access kubeconfig.Access) kubeconfig.Access {
	if access.Server != memberaddr.LocalServer || access.KeyPair == nil || access.Dial != nil {
		return access
	}
	dialer := &net.Dialer{Timeout: directTimeout}
	access.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err != nil && HasLocalProxy(ctx, access.KeyPair) {
			return dialer.DialContext(ctx, "tcp", memberaddr.Join("127.0.0.1", memberaddr.LocalPort))
		}
		return conn, err
	}
	return access
}
