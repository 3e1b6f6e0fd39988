package annotations

import (
	"encoding/json"
	"fmt"
	"strings"
)

const (
	// maxAliases is checked before parsing, because annotations are parsed once for each host.
	maxAliases = 100
	// maxRoute is how many bytes annotations may put into a route. They are stored for each path.
	maxRoute = 128 << 10
)

func aliases(text string) ([]string, error) {
	if strings.Count(strings.TrimSuffix(text, ","), ",") >= maxAliases {
		return nil, fmt.Errorf("at most %d names are allowed: use a wildcard, or several Ingresses", maxAliases)
	}
	return each(hostOrWildcard)(text)
}

// checkSize closes an Ingress whose routes are too large, so that it cannot use up its hosts' size limit.
func (s *Settings) checkSize() {
	if len(s.given) == 0 {
		return
	}
	data, _ := json.Marshal([]any{&s.Route, &s.BackendTLS, s.ClientCertificate, s.Target, s.ForwardedPrefix, s.Canary, &s.Fallback}) // plain data
	if len(data) > maxRoute {
		s.warn("RouteTooLarge", true, fmt.Errorf("the annotations and the users, headers and certificates that they refer to take %d KiB, and the limit is %d KiB: "+
			"shorten them, or use auth-url for access control", len(data)>>10, maxRoute>>10))
		s.HostClosed = s.HostClosed || s.ClientCertificate != nil
	}
}
