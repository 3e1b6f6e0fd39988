package top

import (
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Screen describes where a report is shown.
type Screen struct {
	// Width is the number of columns. With 0, reports are plain tables for other programs.
	Width    int
	Color    bool
	Location *time.Location
}

// The range of widths for which charts are drawn. Other widths use the nearest of them.
const (
	MinWidth = 44
	maxWidth = 200
)

// style is the parameter of an ANSI escape sequence.
type style string

const (
	bold    style = "1"
	dim     style = "2"
	red     style = "31"
	green   style = "32"
	yellow  style = "33"
	blue    style = "34"
	magenta style = "35"
	cyan    style = "36"
)

func (s Screen) width() int { return min(max(s.Width, MinWidth), maxWidth) }

// ChartColumns returns the number of values that a chart can show.
func (s Screen) ChartColumns() int { return s.width() - margin }

func (s Screen) paint(with style, text string) string {
	if !s.Color || with == "" || strings.TrimSpace(text) == "" {
		return text
	}
	return "\x1b[" + string(with) + "m" + text + "\x1b[0m"
}

// bar returns one cell of a bar that is height cells tall. Row 0 is the lowest. A value of zero is a thin
// line, which distinguishes it from a gap.
func bar(height float64, row int) rune {
	if math.IsNaN(height) {
		return ' '
	}
	eighths := max(1, int(math.Round(height*8))) - row*8
	return []rune(" ▁▂▃▄▅▆▇█")[min(max(eighths, 0), 8)]
}

// printable replaces the characters with which text from the cluster could control the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

func spaces(n int) string { return strings.Repeat(" ", max(n, 0)) }

func length(text string) int { return utf8.RuneCountInString(text) }
