package promapi

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
)

// span parses the optional range of a listing.
func (c *call) span() storage.SelectHints {
	return storage.SelectHints{Start: c.time("start", time.Unix(0, 0)).UnixMilli(), End: c.time("end", time.Unix(lastSecond, 0)).UnixMilli()}
}

// eachSeries visits the series that any match[] parameter selects, once and in order.
func (c *call) eachSeries(ctx context.Context, hints storage.SelectHints, visit func(storage.Series)) (annotations.Annotations, error) {
	selectors := c.selectors()
	if c.err != nil {
		return nil, c.err
	}
	if len(selectors) == 0 {
		return nil, badData("no match[] parameter provided")
	}
	q, err := c.series.Querier(hints.Start, hints.End)
	if err != nil {
		return nil, err
	}
	defer func() { _ = q.Close() }()
	var sets []storage.SeriesSet
	for _, matchers := range selectors {
		set := q.Select(ctx, true, &hints, matchers...)
		if err := set.Err(); err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}
	all := storage.NewMergeSeriesSet(sets, 0, storage.ChainedSeriesMerge)
	for all.Next() {
		visit(all.At())
	}
	return all.Warnings(), all.Err()
}

func (c *call) listSeries(ctx context.Context) error {
	hints := c.span()
	hints.Func = fanout.LabelsOnly
	var found []labels.Labels
	warnings, err := c.eachSeries(ctx, hints, func(s storage.Series) { found = append(found, s.Labels()) })
	if err != nil {
		return err
	}
	found = truncate(found, c.limit, &warnings)
	return c.respond(found, warnings)
}

// lister lists label names or values for one selector.
type lister func(storage.Querier, []*labels.Matcher) ([]string, annotations.Annotations, error)

// list returns the sorted union of the listings for the match[] parameters.
func (c *call) list(span storage.SelectHints, list lister) (all []string, warnings annotations.Annotations, err error) {
	selectors := c.selectors()
	if c.err != nil {
		return nil, nil, c.err
	}
	if len(selectors) == 0 {
		selectors = append(selectors, nil)
	}
	q, err := c.series.Querier(span.Start, span.End)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = q.Close() }()
	for _, matchers := range selectors {
		found, more, err := list(q, matchers)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, found...)
		slices.Sort(all)
		all = slices.Compact(all)
		warnings.Merge(more)
	}
	all = truncate(all, c.limit, &warnings)
	return all, warnings, nil
}

func (c *call) labelNames(ctx context.Context) error {
	names, warnings, err := c.list(c.span(), func(q storage.Querier, matchers []*labels.Matcher) ([]string, annotations.Annotations, error) {
		return q.LabelNames(ctx, nil, matchers...)
	})
	if err != nil {
		return err
	}
	return c.respond(names, warnings)
}

func (c *call) labelValues(ctx context.Context, name string) error {
	if strings.HasPrefix(name, "U__") {
		name = model.UnescapeName(name, model.ValueEncodingEscaping)
	}
	if !model.UTF8Validation.IsValidLabelName(name) {
		return badData("invalid label name: %q", name)
	}
	values, warnings, err := c.list(c.span(), func(q storage.Querier, matchers []*labels.Matcher) ([]string, annotations.Annotations, error) {
		return q.LabelValues(ctx, name, nil, matchers...)
	})
	if err != nil {
		return err
	}
	return c.respond(values, warnings)
}

// recent is the range in which current series have samples.
func recent() storage.SelectHints {
	return storage.SelectHints{Start: time.Now().Add(-lookback).UnixMilli(), End: time.Now().UnixMilli()}
}

// metadata lists the current metrics. Types are not stored, so they follow from the naming conventions.
func (c *call) metadata(ctx context.Context) error {
	limit := c.limit
	c.limit = 0 // A histogram has three names.
	names, warnings, err := c.list(recent(), func(q storage.Querier, _ []*labels.Matcher) ([]string, annotations.Annotations, error) {
		return q.LabelValues(ctx, "__name__", nil)
	})
	if err != nil {
		return err
	}
	out, only := map[string][]map[string]string{}, c.r.Form.Get("metric")
	for _, name := range names {
		kind := "gauge"
		if strings.HasSuffix(name, "_total") {
			kind = "counter"
		}
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			if base, ok := strings.CutSuffix(name, suffix); ok {
				if _, ok := slices.BinarySearch(names, base+"_bucket"); ok {
					name, kind = base, "histogram"
				}
			}
		}
		if (only == "" || only == name) && (limit == 0 || len(out) < limit) {
			out[name] = []map[string]string{{"type": kind, "help": "", "unit": ""}}
		}
	}
	return c.respond(out, warnings)
}

// federate writes the current sample of each selected series in Prometheus' text format.
func (c *call) federate(ctx context.Context) error {
	var samples []promql.Sample
	var it chunkenc.Iterator
	span := recent()
	warnings, err := c.eachSeries(ctx, span, func(s storage.Series) {
		last := promql.Sample{Metric: s.Labels()}
		for it = s.Iterator(it); it.Next() == chunkenc.ValFloat && it.AtT() <= span.End; {
			last.T, last.F = it.At()
		}
		if last.T >= span.Start && !value.IsStaleNaN(last.F) && last.Metric.IsValid(model.LegacyValidation) {
			samples = append(samples, last)
		}
	})
	if err != nil {
		return err
	}
	escaper := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
	c.write(http.StatusOK, "text/plain; version=0.0.4; charset=utf-8", func(w *bufio.Writer) {
		var text []byte
		for _, warning := range warnings {
			text = fmt.Appendf(text, "# %s\n", warning)
		}
		for _, s := range samples {
			// An empty instance keeps the scraping Prometheus from adding its target's.
			text = fmt.Appendf(text, `%s{instance="%s"`, s.Metric.Get("__name__"), escaper.Replace(s.Metric.Get("instance")))
			s.Metric.Range(func(l labels.Label) {
				if l.Name != "__name__" && l.Name != "instance" {
					text = fmt.Appendf(text, `,%s="%s"`, l.Name, escaper.Replace(l.Value))
				}
			})
			text = fmt.Appendf(text, "} %s %d\n", strconv.FormatFloat(s.F, 'g', -1, 64), s.T)
			text = flush(w, text)
		}
		flush(w, text)
	})
	return nil
}
