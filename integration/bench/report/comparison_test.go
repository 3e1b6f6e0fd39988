package report_test

import (
	"encoding/xml"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/bench/report"
)

func TestComparison(t *testing.T) {
	c := report.Comparison{Systems: []string{report.Muster, report.Kubernetes}}
	for _, value := range []float64{900, 10, 20} {
		for name, unit := range map[string]string{"rate": "pods/s", "time": "ms"} {
			goal := report.Goal{Title: "<" + name, Ratio: 4}
			c.Add(report.Muster, name, unit, value, goal)
			c.Add(report.Kubernetes, name, unit, 5, goal)
		}
		c.Add(report.Muster, "alone", "s", value, report.Goal{Limit: 10})
	}
	var out strings.Builder
	if err := c.Print(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"rate pods/s 20 5 4 4 times Kubernetes: met", "time ms 20 5 0.25 4 times Kubernetes: MISSED", "alone s 20 - - at most 10: MISSED",
	} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
	var chart struct {
		Bars []struct {
			Width float64 `xml:"width,attr"`
		} `xml:"g>rect"`
	}
	if err := xml.Unmarshal(c.Chart(), &chart); err != nil || len(chart.Bars) != 4 || chart.Bars[0].Width != 4*chart.Bars[1].Width {
		t.Errorf("bars %v, error %v", chart.Bars, err)
	}
}
