package promapi

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/bounded/promquery"
)

const (
	lookback            = 5 * time.Minute
	defaultSubqueryStep = time.Minute
)

func (c *call) query(ctx context.Context) error {
	at, text := c.time("time", time.Now()), c.expression()
	options := c.options()
	if c.err != nil {
		return c.err
	}
	return c.execute(ctx, func(series storage.Queryable) (promql.Query, error) {
		return c.engine().NewInstantQuery(ctx, series, options, text, at)
	})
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
	return c.execute(ctx, func(series storage.Queryable) (promql.Query, error) {
		return c.engine().NewRangeQuery(ctx, series, options, text, start, end, step)
	})
}

func (c *call) options() promql.QueryOpts {
	return promql.NewPrometheusQueryOpts(false, c.duration("lookback_delta", lookback), nil)
}

// execute creates and runs a query, and responds.
func (c *call) execute(ctx context.Context, create func(storage.Queryable) (promql.Query, error)) error {
	guard := &labelGuard{Queryable: c.series}
	query, err := create(guard)
	if ctx.Err() != nil && err != nil {
		return ctx.Err()
	}
	if err != nil {
		c.invalid("query", err)
		return c.err
	}
	defer query.Close()
	statement := query.Statement().(*parser.EvalStmt)
	if guard.cost, err = checkCost(statement); err != nil {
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
	expr, err := promquery.Parse(text, promquery.MaxInstructions)
	if bounded.IsLimit(err) {
		return err
	}
	if err != nil {
		c.invalid("query", err)
		return c.err
	}
	return c.respond(expr.Pretty(0), nil)
}
