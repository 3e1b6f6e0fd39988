package ingressconfig

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// Template is text with request variables. It is parsed during translation, so request data is never scanned
// for variables.
type Template struct {
	Parts []Part `json:"parts"`
}

// Part is literal text, or the name of an nginx variable: host, request_uri, http_x_user.
type Part struct {
	Text     string `json:"text,omitempty"`
	Variable string `json:"variable,omitempty"`
}

// variables are the variables with fixed names. Paths stay percent-encoded, so they are safe in a URL.
var variables = map[string]func(*http.Request) string{
	"scheme":              scheme,
	"pass_access_scheme":  scheme,
	"host":                hostName,
	"server_name":         hostName,
	"http_host":           func(r *http.Request) string { return r.Host },
	"best_http_host":      func(r *http.Request) string { return r.Host },
	"request_method":      func(r *http.Request) string { return r.Method },
	"request_uri":         requestURI,
	"escaped_request_uri": func(r *http.Request) string { return url.QueryEscape(requestURI(r)) },
	"uri":                 path,
	"is_args":             isArgs,
	"args":                func(r *http.Request) string { return r.URL.RawQuery },
	"query_string":        func(r *http.Request) string { return r.URL.RawQuery },
	"remote_addr":         remoteAddr,
	"binary_remote_addr":  remoteAddr,
}

// prefixedVariables are the variables whose names end in the name of a header, cookie or query parameter.
var prefixedVariables = map[string]func(r *http.Request, name string) string{
	"http": func(r *http.Request, name string) string {
		return strings.Join(r.Header.Values(strings.ReplaceAll(name, "_", "-")), ", ")
	},
	"cookie": func(r *http.Request, name string) string {
		for _, c := range r.Cookies() {
			if strings.EqualFold(c.Name, name) {
				return c.Value
			}
		}
		return ""
	},
	"arg": func(r *http.Request, name string) string {
		for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
			if key, value, _ := strings.Cut(pair, "="); strings.EqualFold(key, name) {
				return value
			}
		}
		return ""
	},
}

// scheme prefers the URL's, in which the proxy records what a trusted proxy has reported.
func scheme(r *http.Request) string {
	if r.URL.Scheme != "" {
		return r.URL.Scheme
	}
	if r.TLS != nil {
		return "https"
	}
	return "http"
}

func hostName(r *http.Request) string {
	host := r.Host
	if i := strings.LastIndexByte(host, ':'); i > strings.LastIndexByte(host, ']') {
		host = host[:i]
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// path always begins with a slash, so that it cannot become a part of a host name before it.
func path(r *http.Request) string { return "/" + strings.TrimPrefix(r.URL.EscapedPath(), "/") }

// requestURI prefers RequestURI, in which the proxy records the path that it forwards.
func requestURI(r *http.Request) string {
	if strings.HasPrefix(r.RequestURI, "/") {
		return r.RequestURI
	}
	return path(r) + isArgs(r) + r.URL.RawQuery
}

func isArgs(r *http.Request) string {
	if r.URL.RawQuery == "" {
		return ""
	}
	return "?"
}

func remoteAddr(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}

// maxVariables limits how much a template can amplify a large request.
const maxVariables = 16

var variable = regexp.MustCompile(`^\$(?:(\w+)|\{(\w+)\})`)

// ParseTemplate parses text that contains variables, written $name or ${name}.
func ParseTemplate(text string) (*Template, error) {
	t := &Template{}
	for count := 0; text != ""; {
		if literal, _, _ := strings.Cut(text, "$"); literal != "" {
			t.Parts, text = append(t.Parts, Part{Text: literal}), text[len(literal):]
			continue
		}
		found := variable.FindStringSubmatch(text)
		if found == nil {
			return nil, errors.New("$ must be followed by a variable name")
		}
		name := strings.ToLower(found[1] + found[2])
		if family, rest, _ := strings.Cut(name, "_"); variables[name] == nil && (prefixedVariables[family] == nil || rest == "") {
			return nil, fmt.Errorf("unknown variable $%s: supported variables include $host, $request_uri, $remote_addr, $http_NAME and $cookie_NAME", name)
		}
		count++
		if count > maxVariables {
			return nil, fmt.Errorf("more than %d variables", maxVariables)
		}
		t.Parts, text = append(t.Parts, Part{Variable: name}), text[len(found[0]):]
	}
	return t, nil
}

// Expand returns the text for a request.
func (t *Template) Expand(r *http.Request) string {
	var out strings.Builder
	for _, p := range t.Parts {
		out.WriteString(p.Text)
		if value := variables[p.Variable]; value != nil {
			out.WriteString(value(r))
		} else if family, name, _ := strings.Cut(p.Variable, "_"); prefixedVariables[family] != nil {
			out.WriteString(prefixedVariables[family](r, name))
		}
	}
	return out.String()
}
