// Package promquery parses PromQL within limits. It is separate from bounded, because few components link Prometheus.
package promquery

import (
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/musterhq/muster/internal/bounded"
)

const (
	maxBytes = 16 << 10
	// maxDepth bounds the nesting, because formatting a query takes cubic time in it.
	maxDepth = 256
	// MaxInstructions bounds a request's compiled regular expressions. Any query without repetition counts fits.
	MaxInstructions = 50_000
)

// Parse parses a query whose regular expressions have at most limit instructions together.
func Parse(text string, limit int) (parser.Expr, error) {
	if err := Check(text, limit); err != nil {
		return nil, err
	}
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
	if err != nil {
		return nil, err
	}
	if tooDeep(expr, 1) {
		return nil, bounded.Exceeded("the query exceeds the limit of %d levels of nesting", maxDepth)
	}
	return expr, nil
}

// Check must precede a call of the engine, which parses the query itself and compiles its regular expressions.
func Check(text string, limit int) error {
	if len(text) > maxBytes {
		return bounded.Exceeded("the query exceeds the limit of %d KiB", maxBytes>>10)
	}
	return checkPatterns(limit, text)
}

// Selectors parses at most limit series selectors, which together have the limits of one query.
func Selectors(texts []string, limit int) ([][]*labels.Matcher, error) {
	size := 0
	for _, text := range texts {
		size += len(text)
	}
	if len(texts) > limit || size > maxBytes {
		return nil, bounded.Exceeded("the selectors exceed the limit of %d selectors or %d KiB", limit, maxBytes>>10)
	}
	if err := checkPatterns(MaxInstructions, texts...); err != nil {
		return nil, err
	}
	return parser.NewParser(parser.Options{}).ParseMetricSelectors(texts)
}

func checkPatterns(limit int, texts ...string) error {
	total := 0
	for _, text := range texts {
		lexer := parser.Lex(text)
		var item parser.Item
		for item.Typ != parser.EOF && item.Typ != parser.ERROR {
			lexer.NextItem(&item)
			if item.Typ == parser.STRING {
				pattern, _ := strutil.Unquote(item.Val) // The parser reports errors.
				total += Instructions(pattern)
			}
		}
	}
	if total > limit {
		return bounded.Exceeded("the regular expressions exceed the limit of %d instructions; use smaller repetition counts", limit)
	}
	return nil
}

// Instructions estimates the compiled size of a query's string. It is 0 for a string that is not a regular expression.
func Instructions(pattern string) int {
	size, err := bounded.Instructions(pattern)
	if err != nil {
		size, _ = bounded.Instructions("^(?s:" + pattern + ")$") // label_replace parses only this form.
	}
	return size
}

func tooDeep(node parser.Node, depth int) bool {
	for child := range parser.ChildrenIter(node) {
		if depth >= maxDepth || tooDeep(child, depth+1) {
			return true
		}
	}
	return false
}
