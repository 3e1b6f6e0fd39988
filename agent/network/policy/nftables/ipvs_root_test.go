//go:build root && vm

package nftables_test

import (
	"log/slog"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/ipvs"
)

func newProxy() (proxy.Applier, error) {
	return ipvs.New(ipvs.Config{Logger: slog.New(slog.DiscardHandler)})
}
