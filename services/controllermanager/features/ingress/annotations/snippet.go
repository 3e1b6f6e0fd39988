package annotations

import (
	"errors"
	"regexp"
	"strings"
	"sync"
)

// errHarmless marks an unsupported annotation whose value does not restrict access.
var errHarmless = errors.New("does not restrict access")

var (
	// word matches a token of nginx configuration: a comment, quoted text, punctuation or a bare word.
	word = regexp.MustCompile(`(?s)#[^\n]*|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[;{}]|[^\s;{}]+`)
	// harmless matches the directives that cannot deny a request. proxy_set_header qualifies only for headers
	// that the proxy sets anyway: any other use may prevent clients from forging their identity.
	harmless = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(add_header|more_set_headers|more_clear_headers|proxy_hide_header|expires|charset|server_tokens|access_log` +
			`|gzip\w*|brotli\w*|\w+_timeout|\w*buffer\w*|client_max_body_size|chunked_transfer_encoding|proxy_http_version|proxy_cache_bypass` +
			`|proxy_ssl_verify off|proxy_redirect off|underscores_in_headers` +
			`|(proxy|grpc)_set_header (upgrade|connection|host|x-real-ip|x-forwarded-(for|proto|host|port|method|uri)|x-original-(url|method)|l5d-dst-override)) `)
	})
)

// snippet rejects raw nginx configuration. The route stays open only if all directives are known to be harmless.
func snippet(_ *Settings, text string) error {
	var directive strings.Builder
	var result error
	for _, w := range word.FindAllString(text, -1) {
		switch {
		case w[0] == '#':
		case w == "{", w == "}", w == ";" && !harmless().MatchString(directive.String()):
			return errors.ErrUnsupported
		case w == ";":
			directive.Reset()
			result = errHarmless
		default:
			directive.WriteString(w + " ")
		}
	}
	if directive.Len() > 0 {
		return errors.ErrUnsupported
	}
	return result
}

// serverSnippet applies to all paths of a host, including those of other Ingresses.
func serverSnippet(s *Settings, text string) error {
	err := snippet(s, text)
	s.HostClosed = s.HostClosed || errors.Is(err, errors.ErrUnsupported)
	return err
}
