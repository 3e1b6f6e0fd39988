//go:build root

package nftables_test

import (
	"log/slog"
	"testing"

	kernel "github.com/google/nftables"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/conformance"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestConformance(t *testing.T) { conform(t, false, kernel.TableFamilyIPv4) }

func TestConformanceOfIPv6(t *testing.T) { conform(t, true, kernel.TableFamilyIPv6) }

func conform(t *testing.T, six bool, family kernel.TableFamily) {
	conformance.Run(t, conformance.Suite{
		IPv6: six,
		New: func() (proxy.Applier, error) {
			return nftables.New(nftables.Config{IPv6: six, Logger: slog.New(slog.DiscardHandler)})
		},
		Sabotage: func() error {
			conn, err := kernel.New()
			if err != nil {
				return err
			}
			conn.FlushTable(&kernel.Table{Name: "muster-proxy", Family: family})
			return conn.Flush()
		},
		Foreign: func() error {
			conn, err := kernel.New()
			if err != nil {
				return err
			}
			conn.AddTable(&kernel.Table{Name: "foreign", Family: family})
			return conn.Flush()
		},
		Leftovers: func() ([]string, error) {
			conn, err := kernel.New()
			if err != nil {
				return nil, err
			}
			tables, err := conn.ListTables()
			var names []string
			for _, t := range tables {
				if t.Name != "muster-network" {
					names = append(names, t.Name)
				}
			}
			return names, err
		},
	})
}
