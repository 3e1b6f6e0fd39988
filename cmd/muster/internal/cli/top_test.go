package cli_test

import (
	"strings"
	"testing"
)

func TestTopUsageErrors(t *testing.T) {
	t.Setenv("KUBECONFIG", "/none")
	for args, want := range map[string]string{
		"web":                   `unknown type "web"`,
		"workload/web":          "such as deploy/web",
		"pod/shop/web":          "select a namespace with --namespace",
		"pod/web -A":            "applies only to lists",
		"--since 1h --until 2h": "at least one minute before --until",
		"--since 400d":          "at most 90 days",
		"--sort-by age":         "choose cpu, memory, restarts or name",
		"--width 5":             "at least 44",
	} {
		if code, _, complaint := run(strings.Fields("top " + args)...); code != 2 || !strings.Contains(complaint, want) {
			t.Errorf("%s: exit %d, %s", args, code, complaint)
		}
	}
}
