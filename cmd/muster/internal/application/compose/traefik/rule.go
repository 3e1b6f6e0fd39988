package traefik

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"net/netip"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// maxMatches limits a rule, in which each && can multiply the alternatives.
const maxMatches = 200

// Match selects requests. An empty Host matches all hosts. Path is a prefix unless Exact is true.
type Match struct {
	Host, Path string
	Exact      bool
}

// IsHost reports whether the ingress can serve a hostname.
func IsHost(host string) bool {
	_, notIP := netip.ParseAddr(host)
	return notIP != nil && len(validation.IsDNS1123Subdomain(host)) == 0
}

// parseRule returns the alternatives of a Traefik rule, which has Go's syntax.
func parseRule(rule string) ([]Match, error) {
	expression, err := parser.ParseExpr(rule)
	if err != nil {
		return nil, errors.New("it is missing or has a syntax error")
	}
	matches, err := alternatives(expression)
	for i := range matches {
		matches[i].Path = cmp.Or(matches[i].Path, "/")
	}
	return matches, err
}

func alternatives(expression ast.Expr) ([]Match, error) {
	switch e := expression.(type) {
	case *ast.ParenExpr:
		return alternatives(e.X)
	case *ast.CallExpr:
		return matcher(e)
	case *ast.BinaryExpr:
		left, leftErr := alternatives(e.X)
		right, rightErr := alternatives(e.Y)
		if err := cmp.Or(leftErr, rightErr); err != nil {
			return nil, err
		}
		if e.Op == token.LOR {
			return append(left, right...), nil
		}
		if e.Op == token.LAND {
			return intersect(left, right)
		}
	}
	return nil, errors.New("it has a negation or another operator")
}

func intersect(left, right []Match) (matches []Match, err error) {
	for _, a := range left {
		for _, b := range right {
			twoHosts := a.Host != "" && b.Host != ""
			twoPaths := a.Path != "" && b.Path != ""
			if twoHosts || twoPaths || len(matches) == maxMatches {
				return nil, errors.New("&& must combine hosts with paths")
			}
			matches = append(matches, Match{Host: a.Host + b.Host, Path: a.Path + b.Path, Exact: a.Exact || b.Exact})
		}
	}
	return matches, nil
}

func matcher(call *ast.CallExpr) (matches []Match, err error) {
	function, isName := call.Fun.(*ast.Ident)
	if !isName {
		return nil, errors.New("it has a syntax error")
	}
	name := function.Name
	for _, argument := range call.Args {
		var value string
		if literal, ok := argument.(*ast.BasicLit); ok {
			value, _ = strconv.Unquote(literal.Value) // An empty value is rejected below.
		}
		kind := strings.ToLower(name)
		isLiteralPath := strings.HasPrefix(value, "/") && !strings.Contains(value, "{")
		switch {
		case kind == "host" && IsHost(strings.ToLower(value)):
			matches = append(matches, Match{Host: strings.ToLower(value)})
		case (kind == "path" || kind == "pathprefix") && isLiteralPath:
			matches = append(matches, Match{Path: value, Exact: kind == "path"})
		default:
			return nil, fmt.Errorf("it has %s(`%s`)", name, value)
		}
	}
	if len(matches) == 0 {
		return nil, fmt.Errorf("%s has no argument", name)
	}
	return matches, nil
}
