package objectdiff

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/text/printable"
)

const (
	// contextLines is the number of unchanged lines around a changed line.
	contextLines = 3
	// maxComparisons bounds the time and memory of a diff. Beyond it, the lines that differ are replaced as a block.
	maxComparisons = 1 << 22
)

// Unified returns the visible differences as a diff of YAML, in printable lines that begin with "-", "+" or a
// space. A line "@@" separates hunks. The result is empty if there are no differences.
func Unified(before, after Object) string {
	lines := edits(yamlLines(before), yamlLines(after))
	changed := func(line string) bool { return line[0] != ' ' }
	var out strings.Builder
	skipped := false
	for i, line := range lines {
		if !slices.ContainsFunc(lines[max(i-contextLines, 0):min(i+contextLines+1, len(lines))], changed) {
			skipped = true
			continue
		}
		if skipped && out.Len() > 0 {
			out.WriteString("@@\n")
		}
		skipped = false
		out.WriteString(printable.Escape(line) + "\n")
	}
	return out.String()
}

func yamlLines(object Object) []string {
	if object == nil {
		return nil
	}
	text, err := yaml.Marshal(shallow(Visible(object), maxDepth))
	if err != nil {
		return []string{fmt.Sprintf("# cannot be shown as YAML: %v", err)}
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

// shallow returns a copy in which the values below a depth are JSON strings. YAML indents every line by its depth.
func shallow(value any, depth int) any {
	if depth == 0 {
		encoded, _ := json.Marshal(value) // The value was decoded from JSON.
		return string(encoded)
	}
	switch value := value.(type) {
	case Object:
		out := make(Object, len(value))
		for key, child := range value {
			out[key] = shallow(child, depth-1)
		}
		return out
	case []any:
		out := make([]any, len(value))
		for i, item := range value {
			out[i] = shallow(item, depth-1)
		}
		return out
	}
	return value
}

// edits returns all lines of a and b with their prefixes.
func edits(a, b []string) []string {
	head, tail := 0, 0
	for head < min(len(a), len(b)) && a[head] == b[head] {
		head++
	}
	for head+tail < min(len(a), len(b)) && a[len(a)-1-tail] == b[len(b)-1-tail] {
		tail++
	}
	return slices.Concat(prefixed(" ", a[:head]), align(a[head:len(a)-tail], b[head:len(b)-tail]), prefixed(" ", a[len(a)-tail:]))
}

// align keeps the longest common subsequence of a and b.
func align(a, b []string) (out []string) {
	if len(a) == 0 || len(b) == 0 || len(a) > maxComparisons/len(b) {
		return append(prefixed("-", a), prefixed("+", b)...)
	}
	width := len(b) + 1
	common := make([]uint16, (len(a)+1)*width) // at i*width+j, the length for a[i:] and b[j:]
	for i := len(a) - 1; i >= 0; i-- {
		for j := len(b) - 1; j >= 0; j-- {
			at := i*width + j
			common[at] = max(common[at+width], common[at+1])
			if a[i] == b[j] {
				common[at] = common[at+width+1] + 1
			}
		}
	}
	i, j := 0, 0
	for i < len(a) && j < len(b) {
		switch at := i*width + j; {
		case a[i] == b[j]:
			out, i, j = append(out, " "+a[i]), i+1, j+1
		case common[at+width] >= common[at+1]:
			out, i = append(out, "-"+a[i]), i+1
		default:
			out, j = append(out, "+"+b[j]), j+1
		}
	}
	return slices.Concat(out, prefixed("-", a[i:]), prefixed("+", b[j:]))
}

func prefixed(prefix string, lines []string) []string {
	out := make([]string, len(lines))
	for i, line := range lines {
		out[i] = prefix + line
	}
	return out
}
