package compose

import (
	"strings"
	"testing"
)

func TestMergeDomains(t *testing.T) {
	for given, want := range map[string]string{
		"":               "api:80=a web=b web=c",
		"web:8080=d":     "api:80=a web:8080=d",
		"none":           "",
		"none admin=new": "admin=new",
	} {
		if got := strings.Join(mergeDomains([]string{"api:80=a", "web=b", "web=c"}, strings.Fields(given)), " "); got != want {
			t.Errorf("--domain %s: %q, want %q", given, got, want)
		}
	}
}
