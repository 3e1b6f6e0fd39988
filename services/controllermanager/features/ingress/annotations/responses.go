package annotations

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

var responses = []Annotation{
	supported("default-backend", "Service whose first port receives the requests, over plain HTTP, while a backend has no endpoints", into(serviceName, func(s *Settings) *string { return &s.FallbackService })),
	differs("custom-http-errors", "backend responses with these status codes, and the proxy's 502, 503 and 504, are replaced with default-backend's response to GET /; the proxy's own rejections, such as 403, are not replaced",
		into(each(between(400, 599)), func(s *Settings) *[]int { return &s.Fallback.Codes })).needs("default-backend"),
	supported("disable-proxy-intercept-errors", "responses from the backend are not replaced", into(boolean, func(s *Settings) *bool { return &s.Fallback.OwnOnly })),
	supported("proxy-redirect-from", "URL prefix to replace in Location and Refresh; supports variables, but not regular expressions", into(replaced, func(s *Settings) **ingressconfig.Template { return &s.redirectFrom })),
	supported("proxy-redirect-to", "replacement for proxy-redirect-from", into(replaced, func(s *Settings) **ingressconfig.Template { return &s.redirectTo })),
	supported("proxy-cookie-domain", "cookie Domain and its replacement, separated by a space", into(replacement, func(s *Settings) **ingressconfig.Replacement { return &s.Route.Relocation.CookieDomain })),
	supported("proxy-cookie-path", "prefix of the cookie Path and its replacement, separated by a space", into(replacement, func(s *Settings) **ingressconfig.Replacement { return &s.Route.Relocation.CookiePath })),
}

func serviceName(text string) (string, error) {
	name, err := hostName(text)
	if err != nil || strings.Contains(name, ".") {
		return "", fmt.Errorf("%q is not a Service name: use a Service in this Ingress's namespace, without namespace or port", text)
	}
	return name, nil
}

// replaced parses one side of a replacement. It returns nil for off, and for default, which in ingress-nginx
// referred to an address that no backend knows.
func replaced(text string) (*ingressconfig.Template, error) {
	text = unquoted(text)
	switch {
	case text == "off" || text == "default":
		return nil, nil
	case strings.HasPrefix(text, "~"):
		return nil, errors.New("regular expressions are not supported: use the literal text to replace")
	case len(strings.Fields(text)) != 1:
		return nil, errors.New("the value must be a single word")
	case strings.ContainsAny(text, `"'`):
		return nil, errors.New("the value must be a word without quotes in it")
	}
	return template(text)
}

// unquoted removes the quotes around a word, as nginx does.
func unquoted(word string) string {
	if last := len(word) - 1; last > 0 && word[0] == word[last] && (word[0] == '"' || word[0] == '\'') {
		return word[1:last]
	}
	return word
}

// replacement reads "FROM TO", or off.
func replacement(text string) (*ingressconfig.Replacement, error) {
	if text == "off" {
		return nil, nil
	}
	if strings.Contains(text, ";") {
		return nil, errors.New("attributes such as Secure or SameSite cannot be added to a cookie: set them in the backend")
	}
	wrong, words := errors.New("specify the text to replace and its replacement, separated by a space"), strings.Fields(text)
	if len(words) != 2 {
		return nil, wrong
	}
	var sides [2]ingressconfig.Template
	for i, word := range words {
		side, err := replaced(word)
		if side == nil {
			return nil, cmp.Or(err, wrong)
		}
		sides[i] = *side
	}
	return &ingressconfig.Replacement{From: sides[0], To: sides[1]}, nil
}

func (s *Settings) finishRedirect() *ingressconfig.Replacement {
	switch from, to := s.redirectFrom, s.redirectTo; {
	case from != nil && to != nil:
		return &ingressconfig.Replacement{From: *from, To: *to}
	case from != nil && s.lacksText("proxy-redirect-to"), to != nil && s.lacksText("proxy-redirect-from"):
		s.warn("InvalidAnnotation", false, errors.New("proxy-redirect-from and proxy-redirect-to must be set together: set both to a URL prefix"))
	}
	return nil
}

// lacksText reports whether a side of the redirect is missing or default. The value off is intentional, and
// an invalid value has already been reported.
func (s *Settings) lacksText(name string) bool {
	return !s.has(name) || unquoted(strings.TrimSpace(s.given[Prefix+name])) == "default"
}

func compression(s *Settings, text string) error {
	enabled, err := boolean(text)
	if err == nil {
		s.Route.Compression = &enabled
	}
	return err
}
