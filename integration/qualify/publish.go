package qualify

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/musterhq/muster/integration/bench/report"
)

// pages have generated blocks. A block's name is that of a template in tables.tmpl.
var (
	pages = []string{"README.md", "docs/explanation/benchmarks.md", "docs/explanation/conformance.md"}
	block = regexp.MustCompile(`(?s)<!-- results: (\S+) -->\n.*?<!-- end -->`)
)

const chartFile = "docs/images/comparison.svg"

// Publish writes the record into the manual.
func (c Checkout) Publish() error {
	files, err := c.render()
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(c.path(name), []byte(content), 0o644))
	}
	return err
}

// render returns the content of the pages and of the chart, by path.
func (c Checkout) render() (map[string]string, error) {
	files := map[string]string{}
	templates, err := template.New("").Funcs(template.FuncMap{
		"benchmark": c.benchmark,
		"tests":     c.tests,
		"chart": func(b *benchmark) string {
			files[chartFile] = string(b.Chart())
			return strings.Replace(chartFile, "docs", "..", 1)
		},
	}).ParseFiles(c.path(recordDir, "tables.tmpl"))
	if err != nil {
		return nil, err
	}
	for _, page := range pages {
		text, err := os.ReadFile(c.path(page))
		if err == nil && !block.Match(text) {
			err = errors.New("the page has no block for results")
		}
		files[page] = block.ReplaceAllStringFunc(string(text), func(old string) string {
			var out bytes.Buffer
			name := block.FindStringSubmatch(old)[1]
			err = errors.Join(err, templates.ExecuteTemplate(&out, name, nil))
			return fmt.Sprintf("<!-- results: %s -->\n\n%s\n\n<!-- end -->", name, bytes.TrimSpace(out.Bytes()))
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", page, err)
		}
	}
	return files, nil
}

type recordedSuite struct {
	Suite
	*Result
}

// tests returns all suites except the benchmarks. A suite that has not run with its own command has no Result.
func (c Checkout) tests() ([]recordedSuite, error) {
	suites, err := c.Suites()
	if err != nil {
		return nil, err
	}
	var all []recordedSuite
	for _, s := range suites {
		r, err := c.load(s.Name)
		if err != nil {
			return nil, err
		}
		if r != nil && r.Command != s.Command {
			r = nil
		}
		if s.Title != "" {
			all = append(all, recordedSuite{s, r})
		}
	}
	return all, nil
}

// benchmark gives the templates the figures of a suite.
type benchmark struct {
	report.Comparison
	// Source names the command, the commit and the machine.
	Source string
}

func (c Checkout) benchmark(suite string) (*benchmark, error) {
	r, err := c.load(suite)
	if err != nil || r == nil || r.Error != "" {
		return nil, errors.Join(err, fmt.Errorf("the record has no successful run of %s", suite))
	}
	b := &benchmark{Source: fmt.Sprintf("Measured with `%s` at commit %.8s, on %s.", r.Command, r.Commit, r.Machine)}
	var rows []report.Row
	if json.Unmarshal(r.Figures, &rows) != nil {
		return b, json.Unmarshal(r.Figures, &b.Comparison)
	}
	for _, row := range rows {
		b.Add(report.Muster, row.Name, row.Unit, row.Value, report.Goal{})
		b.Add("peer", row.Name, row.Unit, row.Peer, report.Goal{})
	}
	return b, nil
}

// Cells returns table cells for a figure: Muster's median, followed by the other columns. A column is the median of
// a system, or Muster's "highest" round.
func (b *benchmark) Cells(figure string, others ...string) (string, error) {
	i := slices.IndexFunc(b.Results, func(r *report.Result) bool { return r.Name == figure })
	if i < 0 {
		return "", fmt.Errorf("the record has no figure %s", figure)
	}
	r := b.Results[i]
	var cells []string
	for _, column := range append([]string{report.Muster}, others...) {
		cell := "Not measured"
		if column == "highest" {
			cell = quantity(slices.Max(r.Rounds[report.Muster]), r.Unit)
		} else if median, ok := r.Medians[column]; ok {
			cell = quantity(median, r.Unit)
		}
		cells = append(cells, cell)
	}
	return strings.Join(cells, " | "), nil
}

func quantity(value float64, unit string) string {
	switch {
	case unit == "ms" && value >= 1000:
		value, unit = value/1000, " s"
	case unit == "s" && value < 0.001:
		return "0 s"
	case unit == "us":
		unit = " µs"
	case unit == "1000/s":
		value, unit = value*1000, "/s"
	case strings.HasSuffix(unit, "s/s"), unit == "/s":
		unit = "/s"
	case strings.HasPrefix(unit, "%"):
		unit = "%"
	default:
		unit = " " + unit
	}
	number := report.Number(value)
	for i := len(number) - 3; value >= 1000 && i > 0; i -= 3 {
		number = number[:i] + "," + number[i:]
	}
	return number + unit
}
