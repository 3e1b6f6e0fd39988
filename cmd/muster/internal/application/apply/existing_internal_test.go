package apply

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

func TestTerminatingClaimNamesItsRescue(t *testing.T) {
	for finalizer, want := range map[string]bool{volumebinding.ClaimProtection: true, "example.com/a": false} {
		err := &terminatingError{[]string{finalizer}}
		if strings.Contains(err.Error(), volumebinding.RescueGuide) != want {
			t.Errorf("%s: %v", finalizer, err)
		}
	}
}
