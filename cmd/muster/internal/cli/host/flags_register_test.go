package host

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
)

func TestRegisterFlags(t *testing.T) {
	for _, test := range []struct {
		flag, value, want string // empty: the value is rejected
	}{
		{"register-with-taints", "dedicated=build:NoSchedule,spot:NoExecute", "dedicated=build:NoSchedule,spot:NoExecute"},
		{"register-with-taints", "dedicated=build", ""},
		{"register-with-taints", "dedicated=build:noschedule", ""},
		{"register-with-taints", "=build:NoSchedule", ""},
		{"cloud-provider", "external", "external"},
		{"cloud-provider", "aws", ""},
	} {
		c := &cobra.Command{}
		addRegisterFlags(c, &node.Config{})
		err := c.Flags().Set(test.flag, test.value)
		if (err == nil) != (test.want != "") {
			t.Errorf("--%s %s: %v", test.flag, test.value, err)
		}
		if got := c.Flags().Lookup(test.flag).Value.String(); err == nil && got != test.want {
			t.Errorf("--%s %s became %q", test.flag, test.value, got)
		}
	}
}
