package traefik

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func literal(e ast.Expr) string {
	value, _ := strconv.Unquote(e.(*ast.BasicLit).Value)
	return value
}

// selects evaluates a supported rule for a request, as Traefik does.
func selects(rule ast.Expr, host, path string) bool {
	switch e := rule.(type) {
	case *ast.ParenExpr:
		return selects(e.X, host, path)
	case *ast.BinaryExpr:
		if e.Op == token.LAND {
			return selects(e.X, host, path) && selects(e.Y, host, path)
		}
		return selects(e.X, host, path) || selects(e.Y, host, path)
	}
	call := rule.(*ast.CallExpr)
	return slices.ContainsFunc(call.Args, func(argument ast.Expr) bool {
		switch strings.ToLower(call.Fun.(*ast.Ident).Name) {
		case "host":
			return host == strings.ToLower(literal(argument))
		case "path":
			return path == literal(argument)
		}
		return strings.HasPrefix(path, literal(argument))
	})
}

// requestsNear returns hosts and paths that are in a rule, or nearly so.
func requestsNear(rule ast.Expr) (hosts, paths []string) {
	hosts, paths = []string{"other.invalid"}, []string{"/"}
	for node := range ast.Preorder(rule) {
		argument, ok := node.(*ast.BasicLit)
		switch {
		case !ok:
		case strings.HasPrefix(literal(argument), "/"):
			paths = append(paths, literal(argument), literal(argument)+"/more")
		default:
			hosts = append(hosts, strings.ToLower(literal(argument)))
		}
	}
	return hosts[:min(len(hosts), 10)], paths[:min(len(paths), 20)]
}

// FuzzRule checks that the matches of a rule select the same requests as the rule.
func FuzzRule(f *testing.F) {
	for _, rule := range []string{
		"Host(`a.example`)",
		"(Host(`a.example`, `B.example`) || Host(\"c.example\")) && (PathPrefix(`/api`) || Path(`/`))",
		"Host(`a.example`) && Path(`/a`) || PathPrefix(`/b`)",
		"Host(`a.example`) && !Path(`/admin`)",
		"Host(`a.example`) && Host(`b.example`)",
		"HostRegexp(`{any:.+}`)",
		"Host(`a.example`)(`b.example`)",
	} {
		f.Add(rule)
	}
	f.Fuzz(func(t *testing.T, rule string) {
		matches, err := parseRule(rule)
		if err != nil {
			// The error must not have the addresses of syntax nodes.
			if _, again := parseRule(rule); fmt.Sprint(again) != err.Error() {
				t.Errorf("the error changes from %q to %q", err, again)
			}
			return
		}
		expression, err := parser.ParseExpr(rule)
		if err != nil {
			t.Fatal(err)
		}
		hosts, paths := requestsNear(expression)
		for _, host := range hosts {
			for _, path := range paths {
				got := slices.ContainsFunc(matches, func(m Match) bool {
					hasPath := path == m.Path || (!m.Exact && strings.HasPrefix(path, m.Path))
					return hasPath && (m.Host == "" || m.Host == host)
				})
				if got != selects(expression, host, path) {
					t.Fatalf("for %s%s, the matches %+v return %v, unlike the rule", host, path, matches, got)
				}
			}
		}
	})
}
