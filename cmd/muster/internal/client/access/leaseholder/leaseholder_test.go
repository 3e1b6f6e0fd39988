package leaseholder_test

import (
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/leaseholder"
)

func TestHolderAddress(t *testing.T) {
	for holder, want := range map[string]string{
		leaseholder.Identity("s1", "10.0.0.1:6445"):  "10.0.0.1:6445",
		leaseholder.Identity("s1", "[fd00::1]:6445"): "[fd00::1]:6445",
		"server1": "", // a server's own, asked at the server's address
		"":        "",
	} {
		if got := leaseholder.Address(holder); got != want {
			t.Errorf("holder %q answers at %q, want %q", holder, got, want)
		}
	}
}
