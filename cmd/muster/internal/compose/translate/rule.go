package translate

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
)

// maxMatches limits a rule, in which each && can multiply the alternatives.
const maxMatches = 200

// parseRule returns the alternatives of a Traefik rule, which has Go's syntax.
func parseRule(rule string) ([]match, error) {
	expression, err := parser.ParseExpr(rule)
	if err != nil {
		return nil, errors.New("it is missing or has a syntax error")
	}
	matches, err := alternatives(expression)
	for i := range matches {
		matches[i].path = cmp.Or(matches[i].path, "/")
	}
	return matches, err
}

func alternatives(expression ast.Expr) ([]match, error) {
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

func intersect(left, right []match) (matches []match, err error) {
	for _, a := range left {
		for _, b := range right {
			twoHosts := a.host != "" && b.host != ""
			twoPaths := a.path != "" && b.path != ""
			if twoHosts || twoPaths || len(matches) == maxMatches {
				return nil, errors.New("&& must combine hosts with paths")
			}
			matches = append(matches, match{host: a.host + b.host, path: a.path + b.path, exact: a.exact || b.exact})
		}
	}
	return matches, nil
}

func matcher(call *ast.CallExpr) (matches []match, err error) {
	name := fmt.Sprint(call.Fun)
	for _, argument := range call.Args {
		var value string
		if literal, ok := argument.(*ast.BasicLit); ok {
			value, _ = strconv.Unquote(literal.Value) // An empty value is rejected below.
		}
		kind := strings.ToLower(name)
		isLiteralPath := strings.HasPrefix(value, "/") && !strings.Contains(value, "{")
		switch {
		case kind == "host" && isHost(strings.ToLower(value)):
			matches = append(matches, match{host: strings.ToLower(value)})
		case (kind == "path" || kind == "pathprefix") && isLiteralPath:
			matches = append(matches, match{path: value, exact: kind == "path"})
		default:
			return nil, fmt.Errorf("it has %s(`%s`)", name, value)
		}
	}
	if len(matches) == 0 {
		return nil, fmt.Errorf("%s has no argument", name)
	}
	return matches, nil
}
