package top

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

const (
	queryTimeout     = time.Minute
	maxResponseBytes = 256 << 20
)

// Client reads the metrics history.
type Client struct {
	HTTP *http.Client
	// Server is the address of the Kubernetes API, https://host:port.
	Server string
}

// Read returns the history that a request selects, in at least the given number of steps if the period has
// that many samples. A report on a named object has exactly one object.
func (c Client) Read(ctx context.Context, request Request, steps int) (*Report, error) {
	r := request.newReport(steps)
	index := map[[3]string]int{}
	for _, m := range r.metrics { // in turn, because servers limit the concurrent queries
		r.Units[m.key] = m.unit
		series, warnings, err := c.queryRange(ctx, request.query(m, r.step()), r)
		if err != nil {
			return nil, err
		}
		r.Warnings = append(r.Warnings, warnings...)
		for _, s := range series {
			o := request.objectOf(s.Metric)
			key := [3]string{o.Kind, o.Namespace, o.Name}
			if _, known := index[key]; !known {
				index[key], r.Objects = len(r.Objects), append(r.Objects, o)
			}
			r.Objects[index[key]].Metrics[m.key] = r.align(s.Values)
		}
	}
	r.sort(cmp.Or(request.SortBy, r.metrics[0].key))
	slices.Sort(r.Warnings)
	r.Warnings = slices.Compact(r.Warnings)
	return r, nil
}

// align returns one value for each step.
func (r *Report) align(samples []model.SamplePair) Values {
	values := slices.Repeat(Values{math.NaN()}, r.steps())
	for _, s := range samples {
		if i := int(s.Timestamp.Time().Sub(r.Start) / r.step()); i >= 0 && i < len(values) && !math.IsInf(float64(s.Value), 0) {
			values[i] = float64(s.Value)
		}
	}
	return values
}

func (c Client) queryRange(ctx context.Context, query string, r *Report) (model.Matrix, []string, error) {
	result, err := c.Evaluate(ctx, Query{Text: query, Since: r.Start, Until: r.End, Step: r.step()})
	if err != nil {
		return nil, nil, err
	}
	var series model.Matrix
	if err := json.Unmarshal(result.Data.Result, &series); err != nil {
		return nil, nil, fmt.Errorf("read the metrics history: %w", err)
	}
	return series, result.Warnings, nil
}

// Evaluate runs a query.
func (c Client) Evaluate(ctx context.Context, query Query) (*Result, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(c.Server, "/")+query.path(), nil)
	if err != nil {
		return nil, err
	}
	response, err := c.HTTP.Do(request)
	if failure, ok := errors.AsType[*url.Error](err); ok {
		err = failure.Err // without the long URL
	}
	if err != nil {
		return nil, fmt.Errorf("query the metrics history at %s: %w", c.Server, err)
	}
	defer response.Body.Close()
	var body struct {
		Result
		SyntaxError *syntaxError
		Error       string // in Prometheus' errors
		Message     string // in Kubernetes' errors
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(&body)
	switch {
	case response.StatusCode == http.StatusNotFound && body.Error == "":
		return nil, errors.New("the server has no metrics history: the history is disabled, or the server needs an upgrade; `kubectl top` shows the current usage")
	case body.SyntaxError != nil:
		return nil, body.SyntaxError.in(query.Text)
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("query the metrics history: %s", printable(cmp.Or(body.Error, body.Message, response.Status)))
	case err != nil:
		return nil, fmt.Errorf("read the metrics history: %w", err)
	}
	for _, notes := range [][]string{body.Warnings, body.Infos} {
		for i, note := range notes {
			notes[i] = printable(note)
		}
	}
	return &body.Result, nil
}
