package annotations

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpguts"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// into returns a parser that stores a value in a field. An invalid value leaves the field unchanged.
func into[T any](read func(string) (T, error), field func(*Settings) *T) parser {
	return func(s *Settings, text string) error {
		value, err := read(text)
		if err == nil {
			*field(s) = value
		}
		return err
	}
}

// valid returns a parser that only validates a value.
func valid[T any](read func(string) (T, error)) parser {
	return func(_ *Settings, text string) error {
		_, err := read(text)
		return err
	}
}

// list splits at commas.
func list(text string) []string {
	var out []string
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			out = append(out, item)
		}
	}
	return out
}

// each parses a non-empty list.
func each[T any](read func(string) (T, error)) func(string) ([]T, error) {
	return func(text string) ([]T, error) {
		var out []T
		for _, item := range list(text) {
			value, err := read(item)
			if err != nil {
				return nil, err
			}
			out = append(out, value)
		}
		if len(out) == 0 {
			return nil, errors.New("the list is empty")
		}
		return out, nil
	}
}

// oneOf parses one of the words, ignoring case.
func oneOf(words ...string) func(string) (string, error) {
	return func(text string) (string, error) {
		i := slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, text) })
		if i < 0 {
			return "", fmt.Errorf("%q is not supported: use %s", text, strings.Join(words, " or "))
		}
		return words[i], nil
	}
}

// is parses one of the words, and reports whether it is the first.
func is(words ...string) func(string) (bool, error) {
	return func(text string) (bool, error) {
		word, err := oneOf(words...)(text)
		return word == words[0], err
	}
}

// like parses text that matches a pattern. Errors describe the pattern as what.
func like(form, what string) func(string) (string, error) {
	pattern := sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:` + form + `)$`)
	})
	return func(text string) (string, error) {
		if !pattern().MatchString(text) {
			return "", fmt.Errorf("%q is not %s", text, what)
		}
		return text, nil
	}
}

func anything(text string) (string, error) { return text, nil }

func boolean(text string) (bool, error) {
	value, err := strconv.ParseBool(text)
	if err != nil {
		return false, fmt.Errorf(`%q is neither "true" nor "false"`, text)
	}
	return value, nil
}

// off accepts the values that disable a feature.
func off(text string) (string, error) { return oneOf("false", "off", "0", "")(text) }

func between(lo, hi int) func(string) (int, error) {
	return func(text string) (int, error) {
		n, err := strconv.Atoi(text)
		if err != nil || n < lo || n > hi {
			return 0, fmt.Errorf("%q is not a number from %d to %d", text, lo, hi)
		}
		return n, nil
	}
}

func count(text string) (int, error) { return between(0, 1_000_000)(text) }

// seconds also accepts the suffix s, which makes ingress-nginx ignore the value.
func seconds(text string) (time.Duration, error) {
	n, err := between(0, math.MaxInt32)(strings.TrimSuffix(text, "s"))
	if err != nil {
		return 0, fmt.Errorf("%q is not a number of seconds", text)
	}
	return time.Duration(n) * time.Second, nil
}

var sizeForm = regexp.MustCompile(`^(\d{1,18})([kmg]?)$`)

func size(text string) (int64, error) {
	found := sizeForm.FindStringSubmatch(strings.ToLower(text))
	if found == nil {
		return 0, fmt.Errorf("%q is not a size such as 512k, 8m or 1g", text)
	}
	n, err := strconv.ParseInt(found[1], 10, 64)
	shift := map[string]int{"k": 10, "m": 20, "g": 30}[found[2]]
	return min(n, math.MaxInt64>>shift) << shift, err
}

// token reads the name of a header, a cookie or a method.
func token(text string) (string, error) {
	if !httpguts.ValidHeaderFieldName(text) {
		return "", fmt.Errorf("%q is not a valid HTTP token", text)
	}
	return text, nil
}

// headerName reads the name of a header that may be set.
func headerName(text string) (string, error) { return text, ingressconfig.CheckHeader(text, "") }

// line parses a header value.
func line(text string) (string, error) {
	if !httpguts.ValidHeaderFieldValue(text) {
		return "", errors.New("a value contains a line break or a control character")
	}
	return text, nil
}

func template(text string) (*ingressconfig.Template, error) {
	if _, err := line(text); err != nil {
		return nil, err
	}
	return ingressconfig.ParseTemplate(text)
}

func hostName(text string) (string, error) {
	text = strings.ToLower(text)
	if len(validation.IsDNS1123Subdomain(text)) > 0 {
		return "", fmt.Errorf("%q is not a valid hostname", text)
	}
	return text, nil
}

func cookieDomain(text string) (string, error) {
	if (&http.Cookie{Name: "any", Domain: text}).Valid() != nil {
		return "", fmt.Errorf("%q is not a valid domain", text)
	}
	return text, nil
}

func hostOrWildcard(text string) (string, error) {
	_, err := hostName(strings.TrimPrefix(text, "*."))
	return strings.ToLower(text), err
}

func expression(text string) (string, error) {
	if err := ingressconfig.CheckRegex(text); err != nil {
		return "", fmt.Errorf("%w (the syntax is RE2, which has no lookaround or backreferences)", err)
	}
	return text, nil
}

const hostForm = `[\w-]{1,63}(?:\.[\w-]{1,63})*\.?`

// The formats of text that is copied into a header verbatim.
var (
	plainPath   = like(`/[\w\-.~%!&'()*+,=:@/?#]*`, "a path without variables")
	hostAndPort = like(hostForm+`(:\d{1,5})?`, "a hostname without variables")
	origin      = like(`\*|null|[a-z][a-z0-9+.-]*://(\*\.)?[\w.-]+(:\d{1,5})?`, "an origin such as https://example.com")
)
