package promapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/bounded/promquery"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
)

// This file limits the work that cannot be canceled, and the memory that the engine's sample limit does not count.
const (
	// maxSubqueryPoints allows a one-minute step over the whole retention period.
	maxSubqueryPoints = 50_000
	// maxLabelText and maxLabelGrowth bound the label values that label_replace and label_join build.
	maxLabelText   = 256
	maxLabelGrowth = 64
	// maxLabelBytes and maxLabelSteps bound what these functions copy and match in all series together.
	maxLabelBytes = 128 << 20
	maxLabelSteps = 500_000_000
)

var errLabelWork = fmt.Errorf("label_replace and label_join exceed the limit of %d MiB of labels or %d matching steps; select fewer series",
	maxLabelBytes>>20, maxLabelSteps)

// labelCost is what nested calls of label_replace and label_join can do to a series.
type labelCost struct {
	// growth is the copies of a label value in one label, and copies those in all labels.
	growth, copies int
	// steps is the matching steps for each byte of a label value, and text the bytes of literal text.
	steps, text int
}

// around returns the cost of c's calls and a call within them.
func (c labelCost) around(call *parser.Call) labelCost {
	if call.Func.Name != "label_replace" && call.Func.Name != "label_join" {
		return c
	}
	text := literal(call.Args[2]) // the replacement or separator
	growth, steps := max(len(call.Args)-3, 1), 0
	if call.Func.Name == "label_replace" {
		growth, steps = max(strings.Count(text, "$"), 1), promquery.Instructions(literal(call.Args[4]))
	}
	if len(text) > maxLabelText {
		growth = maxLabelGrowth + 1
	}
	return labelCost{growth: c.growth * growth, copies: (c.copies + 1) * growth, steps: c.steps*growth + steps, text: c.text + len(text)}
}

func literal(expr parser.Expr) (text string) {
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		if literal, ok := node.(*parser.StringLiteral); ok {
			text = literal.Val
		}
		return nil
	})
	return text
}

// checkCost rejects a query that is too costly for any series, and returns the highest cost for one series.
func checkCost(s *parser.EvalStmt) (worst labelCost, err error) {
	selectors := 0
	var check func(node parser.Node, span float64, cost labelCost) error
	check = func(node parser.Node, span float64, cost labelCost) error {
		switch n := node.(type) {
		case *parser.VectorSelector:
			selectors++
			if selectors > maxSelectors {
				return fmt.Errorf("the query exceeds the limit of %d selectors", maxSelectors)
			}
		case *parser.SubqueryExpr:
			step := cmp.Or(n.Step, defaultSubqueryStep)
			span += n.Range.Seconds()
			if step < time.Millisecond || span/step.Seconds() > maxSubqueryPoints {
				return fmt.Errorf("a subquery exceeds the limit of %d points for each series; increase its step", maxSubqueryPoints)
			}
		case *parser.Call:
			cost = cost.around(n)
			if cost.growth > maxLabelGrowth {
				return fmt.Errorf("label_replace and label_join exceed the limit of %d bytes of added text or %d copies of a label",
					maxLabelText, maxLabelGrowth)
			}
			worst.copies, worst.steps, worst.text = max(worst.copies, cost.copies), max(worst.steps, cost.steps), max(worst.text, cost.text)
		}
		for child := range parser.ChildrenIter(node) {
			if err := check(child, span, cost); err != nil {
				return err
			}
		}
		return nil
	}
	err = check(s.Expr, float64(s.End.UnixMilli()-s.Start.UnixMilli())/1000, labelCost{growth: 1})
	return worst, err
}

// labelGuard is the storage of one query. It fails when the selected series make the query's labelCost too high.
type labelGuard struct {
	storage.Queryable
	cost  labelCost
	bytes int // the sum of each series' longest label value and the literal text
}

// Querier implements storage.Queryable.
func (g *labelGuard) Querier(mint, maxt int64) (storage.Querier, error) {
	q, err := g.Queryable.Querier(mint, maxt)
	if err != nil || g.cost.copies == 0 {
		return q, err
	}
	return guardedQuerier{q, g}, nil
}

type guardedQuerier struct {
	storage.Querier
	guard *labelGuard
}

// Select implements storage.Querier.
func (q guardedQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, by ...*labels.Matcher) storage.SeriesSet {
	g, set, out := q.guard, q.Querier.Select(ctx, sorted, hints, by...), &fanout.List{}
	for set.Next() {
		longest := 0
		set.At().Labels().Range(func(l labels.Label) { longest = max(longest, len(l.Value)) })
		g.bytes += longest + g.cost.text
		if g.bytes*g.cost.copies > maxLabelBytes || g.bytes*g.cost.steps > maxLabelSteps {
			return storage.ErrSeriesSet(errLabelWork)
		}
		out.Series = append(out.Series, set.At())
	}
	if err := set.Err(); err != nil {
		return storage.ErrSeriesSet(err)
	}
	out.Notes = set.Warnings()
	return out
}
