package route

import (
	"net/http"
	"regexp"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// maxReplacements limits the matches in one URL, because the search for each match can read the whole URL.
const maxReplacements = 32

// regexRedirect is a compiled ingressconfig.RegexRedirect.
type regexRedirect struct {
	ingressconfig.RegexRedirect
	regex *regexp.Regexp
}

func newRegexRedirects(specs []ingressconfig.RegexRedirect) (redirects []regexRedirect, err error) {
	if err := ingressconfig.CheckRegexRedirects(specs); err != nil {
		return nil, err
	}
	for _, spec := range specs {
		regex, err := bounded.Regexp(spec.Regex, bounded.MaxInstructions)
		if err != nil {
			return nil, err
		}
		redirects = append(redirects, regexRedirect{spec, regex})
	}
	return redirects, nil
}

// serve reports whether it has responded.
func (r *regexRedirect) serve(x *Exchange) bool {
	requested := x.client.scheme + "://" + x.request.Host + x.request.URL.RequestURI()
	matches := len(r.regex.FindAllStringIndex(requested, maxReplacements+1))
	if matches == 0 {
		return false
	}
	if matches > maxReplacements {
		x.Reject(http.StatusRequestURITooLong)
		return true
	}
	location := r.regex.ReplaceAllString(requested, r.Replacement)
	if location == requested {
		return false
	}
	x.Header().Set("Location", location)
	x.WriteHeader(r.status(x.request.Method))
	return true
}

// status makes the client keep its method.
func (r *regexRedirect) status(method string) int {
	switch {
	case method == http.MethodGet && r.Permanent:
		return http.StatusMovedPermanently
	case method == http.MethodGet:
		return http.StatusFound
	case r.Permanent:
		return http.StatusPermanentRedirect
	}
	return http.StatusTemporaryRedirect
}
