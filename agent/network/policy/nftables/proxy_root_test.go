//go:build root && !vm

package nftables_test

import (
	"log/slog"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
)

func newProxy() (proxy.Applier, error) {
	return nftables.New(nftables.Config{Logger: slog.New(slog.DiscardHandler)})
}
