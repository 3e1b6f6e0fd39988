package promapi

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/musterhq/muster/internal/bounded/promquery"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
)

// maxRuleInstructions is lower than the limit of a request, because one write can hold hundreds of rules.
const maxRuleInstructions = 4000

// Alerting returns the field "data" of two endpoints, with what a user may see. A namespace that is not empty narrows
// the data. Its methods are called concurrently, and do not block.
type Alerting interface {
	// PrometheusRules fails if a parameter is invalid.
	PrometheusRules(user access.User, namespace string, parameters url.Values) (any, error)
	PrometheusAlerts(user access.User, namespace string) any
}

// alertingData returns nil for other paths.
func (c *call) alertingData(user access.User, namespace, path string) any {
	switch {
	case c.Alerting == nil:
	case path == "api/v1/alerts":
		return c.Alerting.PrometheusAlerts(user, namespace)
	case path == "api/v1/rules":
		data, err := c.Alerting.PrometheusRules(user, namespace, c.r.Form)
		if err != nil {
			c.err = badData("%v", err)
		}
		return data
	}
	return nil
}

// ParseRule parses the expression of an alerting rule, and rejects what would exceed a limit with any series.
func ParseRule(text string) (parser.Expr, error) {
	expr, err := promquery.Parse(text, maxRuleInstructions)
	switch {
	case err != nil:
		return nil, err
	case expr.Type() != parser.ValueTypeVector && expr.Type() != parser.ValueTypeScalar:
		return nil, fmt.Errorf("the result is a %s, but must be an instant vector", parser.DocumentedType(expr.Type()))
	}
	_, err = checkCost(&parser.EvalStmt{Expr: expr})
	return expr, err
}

// UseSamples takes a query's result, which is valid only during the call. omitted has what the result lacks:
// "node NAME", "server NAME", or another warning of the storage. The CPU time of the call is charged to the query's tenant.
type UseSamples func(ctx context.Context, samples promql.Vector, omitted []string) error

// RuleQuery is an instant query for an alerting rule.
type RuleQuery struct {
	// Tenant is charged for the query. Namespace, unless it is empty, confines the query.
	Tenant, Namespace string
	// Expr has passed ParseRule.
	Expr string
	At   time.Time
	Use  UseSamples
}

// Evaluate runs a query for the user in ctx, within the limits of a request.
func (h *Handler) Evaluate(ctx context.Context, q RuleQuery) error {
	user, _ := access.UserFrom(ctx)
	series, err := h.source(user, q.Namespace)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, maxDuration)
	defer cancel()
	err = h.rules.run(ctx, q.Tenant, func(ctx context.Context) error {
		guard := &labelGuard{Queryable: series}
		query, err := h.engine().NewInstantQuery(ctx, guard, promql.NewPrometheusQueryOpts(false, lookback, nil), q.Expr, q.At)
		if err != nil {
			return err
		}
		defer query.Close()
		if guard.cost, err = checkCost(query.Statement().(*parser.EvalStmt)); err != nil {
			return err
		}
		result := query.Exec(ctx)
		if result.Err != nil {
			return result.Err
		}
		samples, _ := result.Value.(promql.Vector)
		if scalar, ok := result.Value.(promql.Scalar); ok {
			samples = promql.Vector{{T: scalar.T, F: scalar.V}}
		}
		return q.Use(ctx, samples, omissions(result.Warnings))
	})
	if err != nil {
		return classify(err)
	}
	return nil
}

// omissions returns UseSamples' omitted. The engine's own warnings do not count.
func omissions(warnings annotations.Annotations) (omitted []string) {
	for text, warning := range warnings {
		if omission, ok := errors.AsType[fanout.Omission](warning); ok {
			omitted = append(omitted, omission.Member)
		} else if !errors.Is(warning, annotations.PromQLWarning) && !errors.Is(warning, annotations.PromQLInfo) {
			omitted = append(omitted, text)
		}
	}
	return omitted
}
