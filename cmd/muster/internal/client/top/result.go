package top

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// PrintResult writes a table with a column for each label, in the server's order. A range query has a row for each series
// if the screen has a width, and otherwise a row for each sample.
func (s Screen) PrintResult(out io.Writer, query Query, result *Result) error {
	lines, err := s.resultLines(query, result)
	if err != nil {
		return fmt.Errorf("read the query's result: %w", err)
	}
	return writeLines(out, lines)
}

func (s Screen) resultLines(query Query, result *Result) ([]string, error) {
	switch result.Data.Type {
	case model.ValVector:
		var vector []model.Sample
		err := json.Unmarshal(result.Data.Result, &vector)
		return s.layOut(s.vectorColumns(vector)), err
	case model.ValMatrix:
		var matrix []model.SampleStream
		err := json.Unmarshal(result.Data.Result, &matrix)
		if s.Width > 0 && query.Step > 0 {
			return s.layOut(s.seriesColumns(query, matrix)), err
		}
		return s.layOut(s.sampleColumns(matrix)), err
	}
	var value model.String // A scalar has the same form.
	err := json.Unmarshal(result.Data.Result, &value)
	return []string{printable(value.Value)}, err
}

// labelColumns returns a column for each label. It omits a metric name that all rows share, and for a screen all labels that
// several series share.
func (s Screen) labelColumns(rows []model.Metric) (columns []column) {
	names := map[model.LabelName]bool{}
	for _, labels := range rows {
		for name := range labels {
			names[name] = true
		}
	}
	severalSeries := slices.ContainsFunc(rows, func(labels model.Metric) bool { return !labels.Equal(rows[0]) })
	for _, name := range slices.Sorted(maps.Keys(names)) {
		differs := slices.ContainsFunc(rows, func(labels model.Metric) bool { return labels[name] != rows[0][name] })
		optional := name == model.MetricNameLabel || (s.Width > 0 && severalSeries)
		if optional && !differs {
			continue
		}
		cells := []string{printable(strings.ToUpper(string(name)))}
		if name == model.MetricNameLabel {
			cells[0] = "METRIC"
		}
		for _, labels := range rows {
			cells = append(cells, printable(cmp.Or(string(labels[name]), "-")))
		}
		columns = append(columns, column{cells: cells})
	}
	return columns
}

// valueColumn rounds fractions to four digits for people, and not at all for programs.
func (s Screen) valueColumn(header string, values Values) column {
	cells := []string{header}
	for _, v := range values {
		switch {
		case s.Width == 0:
			cells = append(cells, strconv.FormatFloat(v, 'f', -1, 64))
		case math.Abs(v) >= 1000 && math.Abs(v) < 1e15:
			cells = append(cells, strconv.FormatFloat(v, 'f', 0, 64))
		default:
			cells = append(cells, strconv.FormatFloat(v, 'g', 4, 64))
		}
	}
	return column{cells: cells, right: true}
}

func (s Screen) vectorColumns(vector []model.Sample) []column {
	var rows []model.Metric
	var values Values
	for _, sample := range vector {
		rows = append(rows, sample.Metric)
		values = append(values, float64(sample.Value))
	}
	return append(s.labelColumns(rows), s.valueColumn("VALUE", values))
}

func (s Screen) sampleColumns(matrix []model.SampleStream) []column {
	var rows []model.Metric
	var values Values
	times := []string{"TIME"}
	for _, series := range matrix {
		for _, sample := range series.Values {
			rows = append(rows, series.Metric)
			times = append(times, sample.Timestamp.Time().In(s.Location).Format(time.RFC3339))
			values = append(values, float64(sample.Value))
		}
	}
	return append(s.labelColumns(rows), column{cells: times}, s.valueColumn("VALUE", values))
}

func (s Screen) seriesColumns(query Query, matrix []model.SampleStream) []column {
	var rows []model.Metric
	var lows, peaks, lasts Values
	for _, series := range matrix {
		low, peak, last := extremes(series.Values)
		rows = append(rows, series.Metric)
		lows = append(lows, low)
		peaks = append(peaks, peak)
		lasts = append(lasts, last)
	}
	columns := append(s.labelColumns(rows), s.valueColumn("MIN", lows), s.valueColumn("MAX", peaks), s.valueColumn("LAST", lasts))
	free := s.Width
	for _, c := range columns {
		free -= c.width() + len(gutter)
	}
	if free < minSparkline {
		return columns
	}
	period := Report{Start: query.Since, End: query.Until, StepSeconds: int64(query.Step / time.Second)}
	sparklines := []string{"TREND"}
	for i, series := range matrix {
		values := period.align(series.Values).resample(min(free, maxSparkline))
		for j := range values {
			values[j] -= min(lows[i], 0)
		}
		sparklines = append(sparklines, drawSparkline(values, math.SmallestNonzeroFloat64))
	}
	return append(columns, column{cells: sparklines, color: cyan})
}

// extremes ignores the samples that are not numbers, such as the results of 0/0.
func extremes(samples []model.SamplePair) (low, peak, last float64) {
	var values Values
	for _, sample := range samples {
		if !math.IsNaN(float64(sample.Value)) {
			values = append(values, float64(sample.Value))
		}
	}
	if len(values) == 0 {
		return math.NaN(), math.NaN(), math.NaN()
	}
	return slices.Min(values), slices.Max(values), values[len(values)-1]
}
