package upgrader

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/upgrade/standby"
)

func TestStandbyLastsUntilTheWatchNeedsTheUpgrader(t *testing.T) {
	const quiet = 10 * time.Minute
	for name, afterwards := range map[string]func() (string, error){
		"change":  func() (string, error) { return "order", nil },
		"failure": func() (string, error) { return "", errors.New("no quorum") },
		"hang":    func() (string, error) { time.Sleep(time.Hour); return "", nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			member, upgrader := net.Pipe()
			begin := time.Now()
			go func() {
				defer upgrader.Close()
				standby.Wait(upgrader)
				if waited := time.Since(begin); waited < quiet || waited > quiet+standby.Silence {
					t.Errorf("a %s after %v ended the standby after %v", name, quiet, waited)
				}
			}()
			defer member.Close()
			beatUntilChange(t.Context(), member, func() (string, error) {
				if time.Since(begin) < quiet {
					return "", nil
				}
				return afterwards()
			})
		})
	}
}
