package annotations

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

type limits struct {
	ingressconfig.Limits
	perSecond, perMinute, multiplier int
}

func (l *limits) finish() *ingressconfig.Limits {
	for _, r := range []ingressconfig.Rate{{Requests: l.perMinute, Per: time.Minute}, {Requests: l.perSecond, Per: time.Second}} {
		if r.Requests > 0 {
			r.Burst = r.Requests*l.multiplier + 1 // nginx's burst does not count the first request
			l.Rates = append(l.Rates, r)
		}
	}
	return when(l.Requests > 0 || len(l.Rates) > 0, &l.Limits)
}

func rateLimits(s *Settings, text string) error {
	var given []ingressconfig.RateLimit
	err := bounded.UnmarshalJSONStrict([]byte(text), &given)
	if err != nil {
		return errors.New(`use a JSON list such as [{"requests": 10, "period": "1s", "burst": 20}]`)
	}
	s.limits.Status = http.StatusTooManyRequests
	s.limits.Rates, err = ingressconfig.RatesOf(given)
	return err
}

type basic struct {
	ingressconfig.BasicAuth
	data  map[string][]byte
	isMap bool
}

func authSecret(s *Settings, reference string) error {
	secret, err := s.secret(reference)
	if err == nil {
		s.basic.data = map[string][]byte{}
		maps.Copy(s.basic.data, secret.Data)
	}
	return err
}

// entries returns the password hashes by user, from an htpasswd file or from one key per user.
func (b *basic) entries() map[string]string {
	out := map[string]string{}
	if b.isMap {
		for user, hash := range b.data {
			out[user] = strings.TrimSpace(string(hash))
		}
		return out
	}
	for entry := range strings.Lines(string(b.data["auth"])) {
		user, rest, ok := strings.Cut(strings.TrimSpace(entry), ":")
		if _, again := out[user]; ok && !again && !strings.HasPrefix(user, "#") {
			out[user], _, _ = strings.Cut(rest, ":") // a comment may follow
		}
	}
	return out
}

func (s *Settings) finishBasic() *ingressconfig.BasicAuth {
	if s.has("auth-type") != s.has("auth-secret") {
		s.warn("InvalidAnnotation", true, errors.New("auth-type and auth-secret must be set together"))
	}
	if s.basic.data == nil {
		return nil
	}
	users := s.basic.entries()
	for _, user := range slices.Sorted(maps.Keys(users)) {
		if err := ingressconfig.CheckHash(users[user]); err != nil {
			// Do not name the user: permission to read events does not imply permission to read the Secret.
			s.warn("InvalidAnnotation", false, fmt.Errorf("auth-secret: a user cannot sign in because %w", err))
			delete(users, user)
		}
	}
	if len(users) == 0 {
		s.warn("InvalidAnnotation", true, errors.New("auth-secret has no users: put the output of htpasswd in its auth key"))
	}
	s.basic.Users = users
	return &s.basic.BasicAuth
}

type external struct {
	ingressconfig.ExternalAuth
	signIn, parameter string
}

var (
	// A client may influence the authentication server's address only through the host that selected this route.
	authURLForm         = regexp.MustCompile(`^(https?|\$scheme)://(\$host|\$\{host\}|[\w.-]+|\[[\da-fA-F:]+\])(:\d{1,5})?((/|\?|\$request_uri|\$uri)[^\s#]*)?$`)
	requestHostVariable = regexp.MustCompile(`^([^/]+//)\$(http_host|best_http_host|server_name)\b`)
	fitForURL           = []string{"", "scheme", "host", "http_host", "request_method", "request_uri", "escaped_request_uri", "uri", "is_args", "args", "query_string", "remote_addr"}
)

func authURL(s *Settings, text string) error {
	text = requestHostVariable.ReplaceAllString(text, "$1$$host")
	if !authURLForm.MatchString(text) {
		return errors.New("use a URL such as http://auth.NAMESPACE.svc/check; the only variable allowed in its host is $host")
	}
	t, err := template(text)
	if err != nil {
		return err
	}
	for _, p := range t.Parts {
		if !slices.Contains(fitForURL, p.Variable) {
			return fmt.Errorf("$%s is not allowed in the URL: the authentication server already receives the request headers", p.Variable)
		}
	}
	s.external.URL = *t
	return nil
}

// AuthURLUsesHost reports whether auth-url points to the host that the client requested.
func (s *Settings) AuthURLUsesHost() bool {
	parts := s.external.URL.Parts
	i := slices.IndexFunc(parts, func(p ingressconfig.Part) bool { return strings.Contains(p.Text, "://") })
	return i >= 0 && strings.HasSuffix(parts[i].Text, "://") && strings.Count(parts[i].Text, "://") == 1
}

func (e *external) set(name, value string) error {
	t, err := template(value)
	if err != nil {
		return err
	}
	if e.Headers == nil {
		e.Headers = map[string]ingressconfig.Template{}
	}
	e.Headers[name] = *t
	return nil
}

func authHeaders(s *Settings, reference string) error {
	headers, err := s.headers(reference)
	for _, h := range headers {
		err = cmp.Or(err, s.external.set(h.Name, h.Value))
	}
	return err
}

func authSignIn(s *Settings, text string) error {
	_, err := location(text)
	if err == nil {
		s.external.signIn = text
	}
	return err
}

func (s *Settings) finishExternal() *ingressconfig.ExternalAuth {
	e := &s.external
	if e.signIn != "" {
		// Add the return URL for the sign-in page, unless the page's URL already has one.
		parameter := cmp.Or(e.parameter, "rd")
		_, query, hasQuery := strings.Cut(e.signIn, "?")
		if given, _ := url.ParseQuery(query); !given.Has(parameter) {
			e.signIn += map[bool]string{false: "?", true: "&"}[hasQuery] + parameter + "=$scheme://$http_host$escaped_request_uri"
		}
		var err error
		if e.SignIn, err = template(e.signIn); err != nil {
			s.warn("InvalidAnnotation", false, fmt.Errorf("auth-signin: %w", err))
		}
	}
	return when(len(e.URL.Parts) > 0, &e.ExternalAuth)
}

func clientCAs(s *Settings, reference string) error {
	secret, err := s.secret(reference)
	if err == nil {
		s.client.CAs, err = caCertificates(secret)
	}
	if err == nil {
		s.client.Revoked, err = revoked(secret)
	}
	return err
}

func verifyClient(s *Settings, text string) error {
	word, err := oneOf("on", "off", "optional", "optional_no_ca")(text)
	s.ignoreCerts, s.client.Optional, s.client.Unverified = word == "off", strings.HasPrefix(word, "optional"), word == "optional_no_ca"
	return err
}

func (s *Settings) finishClientCertificate() *ingressconfig.ClientCertificate {
	if s.ignoreCerts {
		return nil
	}
	if !s.has("auth-tls-secret") && (s.has("auth-tls-verify-client") || s.has("auth-tls-match-cn")) {
		s.warn("InvalidAnnotation", true, errors.New("client certificate verification requires auth-tls-secret: set that annotation too"))
	}
	// In ingress-nginx, client certificates protect the whole host, so other Ingresses may rely on them.
	s.HostClosed = s.HostClosed || (s.Closed && s.has("auth-tls-secret"))
	return when(s.client.CAs != "", &s.client)
}
