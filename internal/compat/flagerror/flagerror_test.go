package flagerror_test

import (
	"testing"

	"github.com/musterhq/muster/internal/compat/flagerror"
)

func TestMentions(t *testing.T) {
	for _, test := range []struct {
		message, flag, value string
		want                 bool
	}{
		{"--overlay: unknown value", "overlay", "gre", true},
		{"set --overlay", "overlay", "", true},
		{`unknown overlay "gre"`, "overlay", "gre", true},
		{"--node-labels: invalid key", "node", "a", false},
		{`invalid name ""`, "overlay", "", false},
	} {
		if got := flagerror.Mentions(test.message, test.flag, test.value); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}
