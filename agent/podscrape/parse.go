package podscrape

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// The limits of one scrape.
const (
	maxBody = 8 << 20
	// maxLine applies to every line, and maxSeriesBytes to the lines of wanted metrics.
	maxLine        = 64 << 10
	maxSeriesBytes = 1 << 10
	// maxSeries and maxKeptBytes apply to all wanted metrics together.
	maxSeries    = 2000
	maxKeptBytes = 256 << 10
)

// scraped is what one scrape found of a metric.
type scraped struct {
	counter bool
	samples []sample
	err     error // only this metric is unusable
	text    []byte
	lines   int
}

type sample struct {
	labels labels.Labels
	value  float64
}

// parse reads the named metrics from Prometheus' text format, and skips other lines without parsing them. The
// result has an entry for each name. Errors never quote the input, because the users who see them may not
// have access to the pod.
func parse(body io.Reader, names []string) (map[string]*scraped, error) {
	out := make(map[string]*scraped, len(names))
	for _, name := range names {
		out[name] = &scraped{}
	}
	limited := &io.LimitedReader{R: body, N: maxBody + 1}
	scanner := bufio.NewScanner(limited)
	scanner.Buffer(nil, maxLine)
	var declared []byte // "NAME TYPE" of the last TYPE comment
	var keptLines, keptBytes int
	for scanner.Scan() {
		line := bytes.TrimSpace(scanner.Bytes())
		if rest, ok := bytes.CutPrefix(line, []byte("# TYPE ")); ok {
			declared = append(declared[:0], rest...)
			continue
		}
		name := line[:max(bytes.IndexAny(line, "{ \t"), 0)]
		m := out[string(name)]
		if m == nil || m.err != nil {
			continue
		}
		if m.lines == 0 {
			m.counter = isCounter(string(name), string(declared))
		}
		switch {
		case len(line) > maxSeriesBytes:
			m.err = fmt.Errorf("a series of %s exceeds the limit of %d bytes: shorten its labels", name, maxSeriesBytes)
		case keptLines == maxSeries || keptBytes+len(line) > maxKeptBytes:
			m.err = fmt.Errorf("%s exceeds the limit of %d series and %d KiB per pod: use fewer labels", name, maxSeries, maxKeptBytes>>10)
		default:
			m.text, m.lines = append(append(m.text, line...), '\n'), m.lines+1
			keptLines, keptBytes = keptLines+1, keptBytes+len(line)+1
			continue
		}
		keptLines, keptBytes, m.text = keptLines-m.lines, keptBytes-len(m.text), nil
	}
	switch err := scanner.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return nil, fmt.Errorf("a line exceeds the limit of %d KiB", maxLine>>10)
	case errors.Is(err, errShare):
		return nil, err
	case err != nil:
		return nil, errors.New("the response was cut off, or took too long")
	case limited.N == 0:
		return nil, fmt.Errorf("the response exceeds the limit of %d MiB", maxBody>>20)
	}
	for name, m := range out {
		m.decode(name)
	}
	return out, nil
}

// isCounter reports whether a metric only grows. declared is the TYPE comment that precedes its series.
func isCounter(name, declared string) bool {
	family, kind, _ := strings.Cut(declared, " ")
	switch suffix, ok := strings.CutPrefix(name, family); {
	case ok && suffix == "" && kind != "untyped":
		return kind == "counter"
	case ok && (kind == "histogram" || kind == "summary") && (suffix == "_count" || suffix == "_sum" || suffix == "_bucket"):
		return true
	}
	return strings.HasSuffix(name, "_total")
}

// decode converts the kept lines to samples.
func (m *scraped) decode(name string) {
	if len(m.text) == 0 {
		return
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(m.text))
	m.text = nil
	if err != nil {
		m.err = fmt.Errorf("%s is not in Prometheus' text format: check the output with `promtool check metrics`", name)
		return
	}
	var b labels.ScratchBuilder
	for _, metric := range families[name].GetMetric() {
		b.Reset()
		for _, l := range metric.GetLabel() {
			if l.GetValue() != "" {
				b.Add(l.GetName(), l.GetValue())
			}
		}
		b.Sort()
		m.samples = append(m.samples, sample{b.Labels(), metric.GetUntyped().GetValue()})
	}
}
