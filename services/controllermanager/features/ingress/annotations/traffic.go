package annotations

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

var (
	locationForm = like(`(https?|\$scheme|\$pass_access_scheme)://\S+|/\S*`, "a URL such as https://example.com/")
	targetForm   = regexp.MustCompile(`^(?:(https?)://(` + hostForm + `)(?::(\d{1,5}))?(/|$))?((?:[\w\-.~%!&'()*+,;=:@/?]|\$[1-9])*)$`)
	braced       = regexp.MustCompile(`\$\{([1-9])\}`)
	mirrorForm   = regexp.MustCompile(`^(https?)://(` + hostForm + `)(?::(\d{1,5}))?/?\$request_uri$`)
)

// location parses a redirect target.
func location(text string) (*ingressconfig.Template, error) {
	if _, err := locationForm(text); err != nil {
		return nil, err
	}
	return template(text)
}

// rewriteTarget parses a path with capture groups. As in nginx, a full URL is a redirect.
func rewriteTarget(s *Settings, text string) error {
	found := targetForm.FindStringSubmatch(braced.ReplaceAllString(text, "$$$1"))
	if found == nil || (strings.Contains(found[5], "://") && !strings.Contains(found[5], "?")) {
		s.Regex = true // otherwise the closed paths would match nothing
		return errors.New("use a path or a URL with no variables other than $1 to $9; to redirect clients, use permanent-redirect")
	}
	s.Target = found[4] + found[5]
	if found[1] != "" {
		port, err := strconv.ParseUint(cmp.Or(found[3], "0"), 10, 16)
		if err != nil {
			return fmt.Errorf("invalid port %s", found[3])
		}
		s.Target = cmp.Or(s.Target, "/")
		s.Location = &ingressconfig.Redirect{Status: http.StatusFound, Scheme: found[1], Host: found[2], Port: uint16(port)}
	}
	return nil
}

func redirectCode(text string) (int, error) {
	word, err := oneOf("301", "302", "303", "307", "308")(text)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(word)
}

func backendProtocol(s *Settings, text string) error {
	word, err := oneOf("HTTP", "HTTPS", "AUTO_HTTP", "GRPC", "GRPCS")(text)
	s.secure, s.Backend.HTTP2, s.SameScheme = word == "HTTPS" || word == "GRPCS", strings.HasPrefix(word, "GRPC"), word == "AUTO_HTTP"
	return err
}

// backendSecret reads the trusted CAs and the optional client certificate.
func backendSecret(s *Settings, reference string) error {
	secret, err := s.secret(reference)
	if err != nil {
		return err
	}
	if s.BackendTLS.CAs, err = caCertificates(secret); err == nil && len(secret.Data[corev1.TLSPrivateKeyKey]) > 0 {
		s.BackendTLS.Certificate, _, err = KeyPair(secret)
	}
	return err
}

func nextUpstream(s *Settings, text string) error {
	var codes []int
	words := oneOf("error", "timeout", "invalid_header", "http_500", "http_502", "http_503", "http_504", "http_403", "http_404", "http_429", "non_idempotent", "off")
	for field := range strings.FieldsSeq(text) {
		word, err := words(field)
		if err != nil {
			return err
		}
		if code, err := strconv.Atoi(strings.TrimPrefix(word, "http_")); err == nil {
			codes = append(codes, code)
		}
		s.neverRetry, s.retry.Unsafe = s.neverRetry || word == "off", s.retry.Unsafe || word == "non_idempotent"
	}
	s.retries, s.retry.Codes = true, codes
	return nil
}

// maxTries limits how often one request hits a failing backend. In nginx, 0 is unlimited.
const maxTries = 10

func nextUpstreamTries(s *Settings, text string) error {
	tries, err := count(text)
	if err == nil {
		s.retries, s.retry.Attempts = true, min(cmp.Or(tries, maxTries), maxTries)-1
	}
	return err
}

func mirrorTarget(s *Settings, text string) error {
	found := mirrorForm.FindStringSubmatch(text)
	if found == nil {
		return errors.New("use a URL of the form https://HOST$request_uri")
	}
	port := cmp.Or(found[3], map[string]string{"http": "80", "https": "443"}[found[1]])
	if _, err := between(1, 65535)(port); err != nil {
		return err
	}
	s.mirror.Weight, s.mirror.Address = 1, net.JoinHostPort(found[2], port)
	s.mirror.Filters.Host = cmp.Or(s.mirror.Filters.Host, found[2])
	s.mirror.TLS = when(found[1] == "https", &ingressconfig.ClientTLS{ServerName: found[2], Unverified: true})
	return nil
}

// allowedOrigins keeps only the valid origins. The default would allow all.
func allowedOrigins(s *Settings, text string) error {
	_, err := each(origin)(text)
	s.cors.Origins = slices.DeleteFunc(list(text), func(item string) bool {
		_, err := origin(item)
		return err != nil
	})
	return err
}

func customHeaders(s *Settings, reference string) error {
	headers, err := s.headers(reference)
	changes := &s.Route.Filters.ResponseHeaders
	changes.Set = append(changes.Set, headers...)
	return err
}

// useRegex treats an invalid value as true. Otherwise the paths that it closes would match nothing.
func useRegex(s *Settings, text string) error {
	wanted, err := boolean(text)
	s.Regex = s.Regex || wanted || err != nil
	return err
}

// canary treats an invalid value as true, so that a typo cannot make a canary replace its main Ingress.
func canary(s *Settings, text string) error {
	wanted, err := boolean(text)
	s.isCanary = wanted || err != nil
	return err
}
