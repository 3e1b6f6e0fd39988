package report

import (
	"bytes"
	"fmt"
	"html"
	"maps"
	"slices"
	"strings"
)

// Sizes in the chart, in pixels.
const (
	margin                  = 16
	panelWidth, panelHeight = 430, 104
	labelWidth, barWidth    = 78, 216
)

// Chart draws the figures that have a title as an SVG bar chart, and returns nil if there are none. Each
// figure has its own linear scale, which starts at zero.
func (c *Comparison) Chart() []byte {
	results := slices.DeleteFunc(slices.Clone(c.Results), func(r *Result) bool { return r.Title == "" })
	if len(results) == 0 {
		return nil
	}
	var svg bytes.Buffer
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12" fill="#1f2328">
<rect width="100%%" height="100%%" fill="white"/>
`, 2*panelWidth+margin, (len(results)+1)/2*panelHeight+margin)
	for i, r := range results {
		fmt.Fprintf(&svg, `<g transform="translate(%d %d)">`+"\n", margin+i%2*panelWidth, margin+i/2*panelHeight)
		r.draw(&svg, c.Systems)
		svg.WriteString("</g>\n")
	}
	svg.WriteString("</svg>\n")
	return svg.Bytes()
}

func (r *Result) draw(svg *bytes.Buffer, systems []string) {
	better := map[bool]string{true: "higher", false: "lower"}[r.isRate()]
	fmt.Fprintf(svg, `<text y="12"><tspan font-weight="bold">%s</tspan> (%s is better)</text>`+"\n", html.EscapeString(r.Title), better)
	colors := map[string]string{Muster: "#0969da", Kubernetes: "#6e7781", Nomad: "#afb8c1"}
	y, largest := 22, slices.Max(slices.Collect(maps.Values(r.Medians)))
	for _, system := range systems {
		value := r.Medians[system]
		if value == 0 {
			continue
		}
		width := barWidth * value / largest
		fmt.Fprintf(svg, `<text y="%d">%s</text>`, y+12, strings.ToUpper(system[:1])+system[1:])
		fmt.Fprintf(svg, `<rect x="%d" y="%d" width="%.1f" height="16" fill="%s"/>`, labelWidth, y, width, colors[system])
		fmt.Fprintf(svg, `<text x="%.1f" y="%d">%s %s</text>`+"\n", labelWidth+width+6, y+12, Number(value), html.EscapeString(r.Unit))
		y += 21
	}
}
