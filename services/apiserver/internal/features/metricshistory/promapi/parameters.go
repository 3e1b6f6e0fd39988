package promapi

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/internal/bounded/promquery"
)

// lastSecond ends the year 9999. Times are clamped to it and to 1970, so that arithmetic cannot overflow.
const lastSecond = 253402300799

// The methods in this file parse parameters. They keep the first failure in c.err.

func (c *call) invalid(name string, err error) {
	if c.err == nil {
		c.err = badData("invalid parameter %q: %v", name, err)
		c.syntaxError = locate(err)
	}
}

// time parses Unix seconds or RFC 3339. With a zero fallback, the parameter is required.
func (c *call) time(name string, fallback time.Time) time.Time {
	text := c.r.Form.Get(name)
	if text == "" && !fallback.IsZero() {
		return fallback
	}
	seconds, err := strconv.ParseFloat(text, 64)
	if t, notRFC3339 := time.Parse(time.RFC3339Nano, text); notRFC3339 == nil {
		seconds, err = float64(t.UnixMilli())/1000, nil
	}
	switch {
	case strings.HasPrefix(text, "-292273086-"): // Prometheus' clients format its extreme times like this.
		seconds = 0
	case strings.HasPrefix(text, "292277025-"):
		seconds = lastSecond
	case err != nil || math.IsNaN(seconds):
		c.invalid(name, fmt.Errorf("cannot parse %q to a valid timestamp", text))
		seconds = 0
	}
	return time.UnixMilli(int64(math.Round(min(max(seconds, 0), lastSecond) * 1000)))
}

// duration parses seconds or a PromQL duration. With a zero fallback, the parameter is required.
func (c *call) duration(name string, fallback time.Duration) time.Duration {
	text := c.r.Form.Get(name)
	if text == "" && fallback != 0 {
		return fallback
	}
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && math.Abs(seconds) < math.MaxInt64/1e9 {
		return time.Duration(seconds * 1e9)
	}
	d, err := model.ParseDuration(text)
	if err != nil {
		c.invalid(name, fmt.Errorf("cannot parse %q to a valid duration", text))
	}
	return time.Duration(d)
}

func (c *call) count(name string) int {
	text := c.r.Form.Get(name)
	n, err := strconv.Atoi(text)
	if text != "" && (err != nil || n < 0) {
		c.invalid(name, fmt.Errorf("%q is not a non-negative integer", text))
	}
	return n
}

func (c *call) expression() string {
	text := c.r.Form.Get("query")
	if err := promquery.Check(text, promquery.MaxInstructions); err != nil {
		c.invalid("query", err)
	}
	return text
}

// selectors parses the match[] parameters.
func (c *call) selectors() [][]*labels.Matcher {
	all, err := promquery.Selectors(c.r.Form["match[]"], maxSelectors)
	if err != nil {
		c.invalid("match[]", err)
		return nil
	}
	for _, matchers := range all {
		if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m != nil && !m.Matches("") }) {
			c.invalid("match[]", errors.New("match[] must contain at least one non-empty matcher"))
		}
	}
	return all
}
