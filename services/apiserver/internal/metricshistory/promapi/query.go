package promapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
)

const (
	lookback            = 5 * time.Minute
	defaultSubqueryStep = time.Minute
	// maxSubqueryPoints allows a one-minute step over the whole retention period.
	maxSubqueryPoints = 50_000
	// maxLabelText and maxLabelGrowth bound the label values that label_replace and label_join build.
	maxLabelText   = 256
	maxLabelGrowth = 64
)

func (c *call) query(ctx context.Context) error {
	at, text := c.time("time", time.Now()), c.expression()
	options := c.options()
	if c.err != nil {
		return c.err
	}
	query, err := c.engine().NewInstantQuery(ctx, c.series, options, text, at)
	return c.execute(ctx, query, err)
}

func (c *call) queryRange(ctx context.Context) error {
	start, end, step := c.time("start", time.Time{}), c.time("end", time.Time{}), c.duration("step", 0)
	text, options := c.expression(), c.options()
	if end.Before(start) {
		c.invalid("end", errors.New("end timestamp must not be before start time"))
	}
	if step < time.Millisecond {
		c.invalid("step", errors.New("the step must be at least 1ms"))
	}
	if c.err != nil {
		return c.err
	}
	if (end.UnixMilli()-start.UnixMilli())/step.Milliseconds() > maxPoints {
		return badData("the query exceeds the limit of %d points for each series; increase the step", maxPoints)
	}
	query, err := c.engine().NewRangeQuery(ctx, c.series, options, text, start, end, step)
	return c.execute(ctx, query, err)
}

func (c *call) options() promql.QueryOpts {
	return promql.NewPrometheusQueryOpts(false, c.duration("lookback_delta", lookback), nil)
}

// execute runs a query unless its creation failed, and responds.
func (c *call) execute(ctx context.Context, query promql.Query, err error) error {
	if err != nil {
		c.invalid("query", err)
		return c.err
	}
	defer query.Close()
	statement := query.Statement().(*parser.EvalStmt)
	if err := checkCost(statement); err != nil {
		return err
	}
	result := query.Exec(ctx)
	if result.Err != nil {
		return result.Err
	}
	switch value := result.Value.(type) {
	case promql.Matrix:
		return c.respond(matrix(truncate(value, c.limit, &result.Warnings)), result.Warnings)
	case promql.Vector:
		result.Value = promql.Vector(truncate(value, c.limit, &result.Warnings))
	}
	return c.respond(struct {
		Type   parser.ValueType `json:"resultType"`
		Result parser.Value     `json:"result"`
	}{result.Value.Type(), result.Value}, result.Warnings)
}

func (c *call) formatQuery(context.Context) error {
	text := c.expression()
	if c.err != nil {
		return c.err
	}
	expr, err := c.parser.ParseExpr(text)
	if err != nil {
		c.invalid("query", err)
		return c.err
	}
	return c.respond(expr.Pretty(0), nil)
}

// checkCost rejects the queries whose memory use the engine's sample limit does not bound.
func checkCost(s *parser.EvalStmt) error {
	selectors := 0
	var check func(node parser.Node, span float64, growth int) error
	check = func(node parser.Node, span float64, growth int) error {
		switch n := node.(type) {
		case *parser.VectorSelector:
			if selectors++; selectors > maxSelectors {
				return fmt.Errorf("the query exceeds the limit of %d selectors", maxSelectors)
			}
		case *parser.SubqueryExpr:
			step := n.Step
			if step == 0 {
				step = defaultSubqueryStep
			}
			if span += n.Range.Seconds(); step < time.Millisecond || span/step.Seconds() > maxSubqueryPoints {
				return fmt.Errorf("a subquery exceeds the limit of %d points for each series; increase its step", maxSubqueryPoints)
			}
		case *parser.Call:
			if growth *= labelGrowth(n); growth > maxLabelGrowth {
				return fmt.Errorf("label_replace and label_join exceed the limit of %d bytes of added text or %d copies of a label", maxLabelText, maxLabelGrowth)
			}
		}
		for child := range parser.ChildrenIter(node) {
			if err := check(child, span, growth); err != nil {
				return err
			}
		}
		return nil
	}
	return check(s.Expr, float64(s.End.UnixMilli()-s.Start.UnixMilli())/1000, 1)
}

// labelGrowth returns how many copies of existing label values a call can put into one label. Too much
// literal text counts as too many copies.
func labelGrowth(call *parser.Call) int {
	if call.Func.Name != "label_replace" && call.Func.Name != "label_join" {
		return 1
	}
	var text string // the replacement or separator
	parser.Inspect(call.Args[2], func(node parser.Node, _ []parser.Node) error {
		if literal, ok := node.(*parser.StringLiteral); ok {
			text = literal.Val
		}
		return nil
	})
	switch {
	case len(text) > maxLabelText:
		return maxLabelGrowth + 1
	case call.Func.Name == "label_join":
		return max(len(call.Args)-3, 1)
	}
	return max(strings.Count(text, "$"), 1)
}
