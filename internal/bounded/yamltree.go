package bounded

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"iter"

	goyaml "go.yaml.in/yaml/v3"
)

const (
	maxAliasedNodes = 100_000
	// maxYAMLDepth bounds the nesting with aliases expanded. It equals the parser's limit for the text.
	maxYAMLDepth = 10_000
	// maxYAMLKeys bounds the keys of one mapping for YAMLDecoder, which compares every pair of keys.
	maxYAMLKeys = 1000
)

// mayHaveAliases reports whether a name follows both & and *. Most texts with these characters only have them in strings.
func mayHaveAliases(data []byte) bool {
	if bytes.IndexByte(data, 0) >= 0 { // UTF-16
		return true
	}
	var anchors [1 << 12]bool
	for hash := range namesAfter("&", data) {
		anchors[hash%uint32(len(anchors))] = true
	}
	for hash := range namesAfter("*", data) {
		if anchors[hash%uint32(len(anchors))] {
			return true
		}
	}
	return false
}

// namesAfter yields the hash of each name that follows an indicator.
func namesAfter(indicator string, data []byte) iter.Seq[uint32] {
	const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	return func(yield func(uint32) bool) {
		_, after, _ := bytes.Cut(data, []byte(indicator))
		for part := range bytes.SplitSeq(after, []byte(indicator)) {
			name := part[:len(part)-len(bytes.TrimLeft(part, nameCharacters))]
			if len(name) > 0 && !yield(crc32.ChecksumIEEE(name)) {
				return
			}
		}
	}
}

// extent is the size of a node with its aliases expanded.
type extent struct{ bytes, nodes, depth int }

// yamlWalk measures documents without expanding their aliases. The parser limits only the share of aliased nodes, and
// not their size.
type yamlWalk struct {
	checksKeys bool

	total   extent
	aliased int // the nodes of total that aliases add
	anchors map[*goyaml.Node]extent
}

// visit adds a node to the total, and returns the node's depth.
func (w *yamlWalk) visit(node *goyaml.Node) (int, error) {
	before, own := w.total, extent{bytes: 1 + len(node.Value), nodes: 1, depth: 1}
	if node.Kind == goyaml.AliasNode {
		own = w.anchors[node.Alias] // zero for an anchor that contains itself, which the decoders reject
		w.aliased += own.nodes
	}
	w.total.bytes += own.bytes
	w.total.nodes += own.nodes
	if w.checksKeys && node.Kind == goyaml.MappingNode {
		if err := checkKeys(node); err != nil {
			return 0, err
		}
	}
	for _, child := range node.Content {
		depth, err := w.visit(child)
		if err != nil {
			return 0, err
		}
		own.depth = max(own.depth, depth+1)
	}
	if node.Anchor != "" {
		if w.anchors == nil {
			w.anchors = map[*goyaml.Node]extent{}
		}
		w.anchors[node] = extent{w.total.bytes - before.bytes, w.total.nodes - before.nodes, own.depth}
	}
	return own.depth, w.check(own.depth)
}

func (w *yamlWalk) check(depth int) error {
	switch {
	case w.total.bytes > maxYAML:
		return Exceeded("yaml: document contains excessive aliasing: it expands to more than %d bytes", maxYAML)
	case w.aliased > maxAliasedNodes:
		return Exceeded("yaml: document contains excessive aliasing: its aliases expand to more than %d nodes", maxAliasedNodes)
	case depth > maxYAMLDepth:
		return Exceeded("yaml: the document has more than %d levels of nesting", maxYAMLDepth)
	}
	return nil
}

// checkKeys stops at the first duplicate key. The decoder would build an error for every pair of duplicates.
func checkKeys(mapping *goyaml.Node) error {
	if len(mapping.Content) > 2*maxYAMLKeys {
		return Exceeded("yaml: line %d: the mapping has more than %d keys", mapping.Line, maxYAMLKeys)
	}
	lines := map[string]int{}
	for i := 0; i < len(mapping.Content); i += 2 {
		key := mapping.Content[i]
		if line, seen := lines[key.Value]; seen {
			return fmt.Errorf("yaml: line %d: mapping key %.60q already defined at line %d", key.Line, key.Value, line)
		}
		lines[key.Value] = key.Line
	}
	return nil
}
