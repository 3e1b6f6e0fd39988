package clustersettings

import (
	"net/netip"

	"github.com/musterhq/muster/internal/model/settings"
)

// followed is what the service has last read.
type followed struct {
	stored settings.Stored
	flags  settings.Values
}

// Overlay implements cluster.NetworkSettings.
func (s *Service) Overlay(encrypted bool) (overlay string, isSet bool) {
	last := s.last.Load()
	return last.stored.ChooseOverlay(last.flags[settings.Overlay], encrypted)
}

// TrustedNetworks implements cluster.NetworkSettings.
func (s *Service) TrustedNetworks() []netip.Prefix {
	last := s.last.Load()
	return last.stored.ChooseTrustedNetworks(last.flags)
}
