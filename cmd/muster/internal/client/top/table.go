package top

import (
	"io"
	"slices"
	"strings"
	"time"
)

// The range of a sparkline's width. A screen that is too narrow has no sparklines.
const (
	minSparkline = 5
	maxSparkline = 30
)

// gutter separates the columns of a table.
const gutter = "  "

// column is a table's column, whose first cell is the header.
type column struct {
	cells []string
	right bool // aligns the cells at the right
	color style
}

func (c column) width() (n int) {
	for _, cell := range c.cells {
		n = max(n, length(cell))
	}
	return n
}

// Print writes a report. It draws charts if the request names an object, and otherwise a table.
func (s Screen) Print(out io.Writer, request Request, r *Report) error {
	var lines []string
	switch {
	case !request.Named():
		lines = s.layOut(s.objectColumns(request, r))
	case s.Width == 0:
		lines = s.layOut(s.stepColumns(r, r.Objects[0]))
	default:
		lines = s.charts(r, r.Objects[0])
	}
	return writeLines(out, lines)
}

func writeLines(out io.Writer, lines []string) error {
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ") + "\n"
	}
	_, err := io.WriteString(out, strings.Join(lines, ""))
	return err
}

// objectColumns returns a table with a row for each object. Sparklines share the width that the rest leaves.
func (s Screen) objectColumns(request Request, r *Report) []column {
	each := func(header string, cell func(Object) string) []string {
		cells := []string{header}
		for _, o := range r.Objects {
			cells = append(cells, printable(cell(o)))
		}
		return cells
	}
	var columns []column
	if request.Namespace == "" && request.subject.namespaced {
		columns = append(columns, column{cells: each("NAMESPACE", func(o Object) string { return o.Namespace })})
	}
	columns = append(columns, column{cells: each("NAME", func(o Object) string {
		if request.kind == "" { // the kinds differ
			return strings.ToLower(o.Kind) + "/" + o.Name
		}
		return o.Name
	})})
	type sparkline struct {
		metric
		at int // the index among the columns
	}
	var sparklines []sparkline
	for _, m := range r.metrics {
		figure := func(header string, of func(summary) float64) column {
			return column{right: true, cells: each(header, func(o Object) string { return m.unit.format(of(o.Metrics[m.key].summary())) })}
		}
		switch {
		case m.unit == Events:
			columns = append(columns, figure(m.header(), func(s summary) float64 { return s.total }))
		case m.rows == 0:
			columns = append(columns, figure(strings.ToUpper(m.title), func(s summary) float64 { return s.last }))
		default:
			columns = append(columns, figure(m.header(), func(s summary) float64 { return s.last }), figure("PEAK", func(s summary) float64 { return s.peak }))
			sparklines = append(sparklines, sparkline{m, len(columns)})
		}
	}
	free := s.Width + len(gutter)
	for _, c := range columns {
		free -= c.width() + len(gutter)
	}
	width := min(free/len(sparklines)-len(gutter), maxSparkline)
	if width < minSparkline {
		return columns
	}
	for _, line := range slices.Backward(sparklines) {
		header := "OVER " + strings.ToUpper(request.period())
		if length(header) > width {
			header = ""
		}
		columns = slices.Insert(columns, line.at, column{color: line.color, cells: each(header, func(o Object) string {
			return drawSparkline(o.Metrics[line.key].resample(width), line.unit.floor())
		})})
	}
	return columns
}

// drawSparkline scales the values from zero to their peak, or to floor if that is higher.
func drawSparkline(values Values, floor float64) string {
	top := max(values.summary().peak, floor)
	cells := make([]rune, len(values))
	for i, v := range values {
		cells[i] = bar(v/top*7/8, 0) // a full block would touch the row above
	}
	return string(cells)
}

// stepColumns returns a table with a row for each step.
func (s Screen) stepColumns(r *Report, o Object) []column {
	columns := []column{{cells: []string{"TIME"}}}
	for i := range r.steps() {
		columns[0].cells = append(columns[0].cells, r.Start.Add(time.Duration(i)*r.step()).In(s.Location).Format(time.RFC3339))
	}
	for _, m := range r.metrics {
		c := column{right: true, cells: []string{m.header()}}
		for i := range r.steps() {
			c.cells = append(c.cells, m.unit.format(o.Metrics[m.key].at(i)))
		}
		columns = append(columns, c)
	}
	return columns
}

// layOut aligns the columns. A tabwriter would count the escape sequences as text.
func (s Screen) layOut(columns []column) []string {
	lines := make([]string, len(columns[0].cells))
	for _, c := range columns {
		width := c.width()
		for row, cell := range c.cells {
			color, padding := c.color, spaces(width-length(cell))
			if row == 0 {
				color = bold
			}
			if c.right {
				lines[row] += padding + s.paint(color, cell) + gutter
			} else {
				lines[row] += s.paint(color, cell) + padding + gutter
			}
		}
	}
	return lines
}
