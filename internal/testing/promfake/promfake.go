// Package promfake evaluates PromQL on series that a test lists.
package promfake

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
)

// History is a set of series.
type History []promql.Series

// Parse reads series in the notation of promtool's rule tests, such as `up{job="a"} 1x10 stale 0+5x3`.
func Parse(start time.Time, interval time.Duration, lines ...string) (h History, err error) {
	for _, line := range lines {
		metric, values, err := parser.NewParser(parser.Options{}).ParseSeriesDesc(line)
		if err != nil {
			return nil, err
		}
		series := promql.Series{Metric: metric}
		for i, v := range values {
			if !v.Omitted {
				series.Floats = append(series.Floats, promql.FPoint{T: start.Add(time.Duration(i) * interval).UnixMilli(), F: v.Value})
			}
		}
		h = append(h, series)
	}
	return h, nil
}

// QueryRange evaluates an expression at each step.
func (h History) QueryRange(ctx context.Context, expression string, start, end time.Time, step time.Duration) (promql.Matrix, error) {
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 5_000_000, Timeout: time.Minute})
	queryable := &storage.MockQueryable{MockQuerier: &storage.MockQuerier{SelectMockFunction: h.selectSeries}}
	query, err := engine.NewRangeQuery(ctx, queryable, nil, expression, start, end, step)
	if err != nil {
		return nil, err
	}
	return query.Exec(ctx).Matrix() // Closing the query would recycle the result's memory.
}

func (h History) selectSeries(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	return &seriesSet{rest: slices.DeleteFunc(slices.Clone(h), func(s promql.Series) bool {
		return !labels.Selector(matchers).Matches(s.Metric)
	})}
}

type seriesSet struct {
	current promql.Series
	rest    History
}

func (s *seriesSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.current, s.rest = s.rest[0], s.rest[1:]
	return true
}

func (s *seriesSet) At() storage.Series              { return promql.NewStorageSeries(s.current) }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }
