package top

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

const (
	// margin is the width of the value axis with its labels.
	margin = 10
	// maxHeadroom is how many times the peak a limit can be and still be drawn. A higher limit would
	// flatten the chart, so it only appears in the title.
	maxHeadroom = 5
)

// charts draws the metrics of one object above each other, on the same time axis.
func (s Screen) charts(r *Report, o Object) []string {
	name := o.Kind + " " + strings.TrimPrefix(o.Namespace+"/"+o.Name, "/")
	from := r.Start.Add(-r.step())
	period := from.In(s.Location).Format("Jan 2 15:04") + " to " + r.End.In(s.Location).Format("Jan 2 15:04 MST")
	lines := s.heading(printable(name), period, "step "+model.Duration(r.step()).String())
	shown := slices.DeleteFunc(slices.Clone(r.metrics), func(m metric) bool { return m.rows == 0 || o.Metrics[m.key] == nil })
	for i, m := range shown {
		lines = append(lines, "")
		lines = append(lines, s.heading(m.title, facts(m, o)...)...)
		if m.unit != Events || o.Metrics[m.key].summary().total > 0 {
			lines = append(lines, s.plot(m, o.Metrics[m.key], o.Metrics[m.key+limitSuffix])...)
		}
		if m.rows == tall || i == len(shown)-1 {
			lines = append(lines, s.timeAxis(from, r.End)...)
		}
	}
	return lines
}

// facts returns the figures in a chart's title.
func facts(m metric, o Object) []string {
	values := o.Metrics[m.key].summary()
	if m.unit == Events {
		return []string{m.unit.format(values.total) + " in total"}
	}
	out := []string{"latest " + m.unit.format(values.last), "average " + m.unit.format(values.mean), "peak " + m.unit.format(values.peak)}
	for _, bound := range [][2]string{{requestSuffix, "request"}, {limitSuffix, m.limit}} {
		// An object that is gone shows the bound that it had last.
		if present := slices.DeleteFunc(slices.Clone(o.Metrics[m.key+bound[0]]), math.IsNaN); len(present) > 0 {
			out = append(out, bound[1]+" "+m.unit.format(present[len(present)-1]))
		}
	}
	return out
}

// heading returns a title and its details, wrapped between the details.
func (s Screen) heading(title string, details ...string) []string {
	lines, used := []string{s.paint(bold, title) + spaces(margin-2-length(title))}, max(length(title), margin-2)
	for _, detail := range details {
		if used+2+length(detail) > s.width() {
			lines, used = append(lines, spaces(margin-2)), margin-2
		}
		lines[len(lines)-1] += "  " + s.paint(dim, detail)
		used += 2 + length(detail)
	}
	return lines
}

// plot draws values as bars from zero, and limits as a dashed line. A label is the value at the top of its row.
func (s Screen) plot(m metric, values, limits Values) (lines []string) {
	columns := s.ChartColumns()
	peak := max(values.summary().peak, m.unit.floor())
	values, limits = values.resample(columns), limits.resample(columns)
	highest := peak
	for i, limit := range limits {
		if limit <= maxHeadroom*peak {
			highest = max(highest, limit)
		} else {
			limits[i] = math.NaN()
		}
	}
	top := m.unit.roundUp(highest)
	perRow := top / float64(m.rows)
	for row := m.rows - 1; row >= 0; row-- {
		label := "│"
		if row == m.rows-1 || (m.rows == tall && row == tall/2-1) {
			label = m.unit.format(perRow*float64(row+1)) + " ┤"
		}
		cells, styles := make([]rune, columns), make([]style, columns)
		for i := range cells {
			cells[i], styles[i] = bar(values[i]/perRow, row), m.color
			if math.Ceil(limits[i]/perRow-1e-9) == float64(row+1) {
				styles[i] = red
				if cells[i] == ' ' {
					cells[i] = '╌'
				}
			}
		}
		lines = append(lines, s.paint(dim, spaces(margin-length(label))+label)+s.paintRuns(cells, styles))
	}
	return lines
}

// paintRuns paints each run of cells that have the same style.
func (s Screen) paintRuns(cells []rune, styles []style) string {
	var out strings.Builder
	for from, to := 0, 1; from < len(cells); to++ {
		if to == len(cells) || styles[to] != styles[from] {
			out.WriteString(s.paint(styles[from], string(cells[from:to])))
			from = to
		}
	}
	return out.String()
}

// timeAxis returns a line with ticks at round local times, and a line with their labels.
func (s Screen) timeAxis(from, to time.Time) []string {
	const labelWidth, day = 9, 24 * 60 // with the space between labels; minutes
	columns := s.ChartColumns()
	perColumn := to.Sub(from) / time.Duration(columns)
	every := int((perColumn*labelWidth).Minutes()/day+1) * day
	for _, minutes := range []int{720, 360, 180, 120, 60, 30, 15, 10, 5, 2, 1} {
		if time.Duration(minutes)*time.Minute >= perColumn*labelWidth {
			every = minutes
		}
	}
	axis, labels := []rune(strings.Repeat("─", columns)), ""
	year, month, first := from.In(s.Location).Date()
	for minute := 0; ; minute += every {
		tick := time.Date(year, month, first, 0, minute, 0, 0, s.Location)
		if !tick.Before(to) {
			break
		}
		label, column := tick.Format("15:04"), int(tick.Sub(from)/perColumn)
		if minute%day == 0 {
			label = tick.Format("Jan 2")
		}
		// Labels can collide when daylight saving time begins.
		if at := margin + column - 2; !tick.Before(from) && at > len(labels) && at+len(label) <= s.width() {
			axis[column] = '┬'
			labels += spaces(at-len(labels)) + label
		}
	}
	return []string{s.paint(dim, fmt.Sprintf("%*s", margin, "└")+string(axis)), s.paint(dim, labels)}
}
