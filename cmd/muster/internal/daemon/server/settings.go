package server

import (
	"context"
	"fmt"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
)

// checkSettings validates an administrator's changes as the flags are validated at startup.
func (s *controlPlane) checkSettings(changed settings.Overrides) error {
	if _, err := tlsNames(settings.Or(changed.TLSNames, nil)); err != nil {
		return err
	}
	return component.CheckPool(settings.Or(changed.LoadBalancerPool, lbpool.Pool{}), s.membership.Networking)
}

// followTLSNames keeps the names of the setting tls-san in the server's certificate until ctx ends. It also checks
// periodically, because a concurrent renewal may have started from the previous certificate.
func (s *controlPlane) followTLSNames(ctx context.Context) error {
	for {
		changed := s.settings.Changed()
		s.settings.Fail("tls-san", s.addTLSNames(settings.Or(s.settings.Get().TLSNames, nil)))
		if !wait.For(ctx, changed, validityInterval) {
			return nil
		}
	}
}

func (s *controlPlane) addTLSNames(given []string) error {
	names, err := tlsNames(given)
	if err != nil {
		return err
	}
	missing := missingNames(s.own.Leaf(), names...)
	if len(missing) == 0 {
		return nil
	}
	if _, err := s.own.Reissue(s.authority, missing...); err != nil {
		return fmt.Errorf("issue certificate for %s: %w", strings.Join(missing, ", "), err)
	}
	s.logger.Info("added names to the server certificate", "names", missing)
	return nil
}
