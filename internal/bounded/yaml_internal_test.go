package bounded

import (
	"bytes"
	"testing"

	goyaml "go.yaml.in/yaml/v3"
)

// census counts the nodes of parsed documents.
type census struct{ nodes, aliases int }

func (c *census) add(node *goyaml.Node) {
	c.nodes++
	if node.Kind == goyaml.AliasNode {
		c.aliases++
	}
	for _, child := range node.Content {
		c.add(child)
	}
}

// The limits hold only if the checks before parsing never see less than the parser does.
func FuzzYAMLEstimates(f *testing.F) {
	for _, seed := range []string{
		"", "a", "- a\n- b", "- - - -", "-\n-\n-", "[a,b,c]", "[[[[]]]]", "{a,b,c}", "[a: b, ? c]", `{"a":1,"b":{}}`, "? ? ? a", "a:\nb:\n",
		"---\n---\n---", "a\n...\n---\nb", "- &a [b]\n- *a", "-\u2028-\u0085-", "\xff\xfe-\x00\n\x00-\x00\n\x00-\x00",
		"[&a-_1 b,*a-_1]", "{&a a: &b b, *b : *a}", "a: |\n  b\nc: 'd'",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var parsed census
		decoder := goyaml.NewDecoder(bytes.NewReader(data))
		for document := new(goyaml.Node); decoder.Decode(document) == nil; document = new(goyaml.Node) {
			parsed.add(document)
		}
		if bound := countNodes(data); parsed.nodes > bound {
			t.Errorf("%q has %d nodes, but the bound is %d", data, parsed.nodes, bound)
		}
		if parsed.aliases > 0 && !mayHaveAliases(data) {
			t.Errorf("%q has aliases, which mayHaveAliases misses", data)
		}
	})
}
