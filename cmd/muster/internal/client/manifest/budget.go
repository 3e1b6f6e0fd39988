package manifest

import (
	"bytes"
	"fmt"
	"io"
	"os"

	goyaml "go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/internal/userfile"
)

// The limits of a Budget.
const (
	budgetReads = 10_000
	budgetBytes = 32 << 20
)

// aliasedNodeBytes is the cost of a YAML node that an alias repeats, apart from its text.
const aliasedNodeBytes = 64

// Budget limits the input from which one set of untrusted manifests is rendered. The zero value is a full budget.
type Budget struct {
	reads, bytes int
}

// ReadFile reads a file, and charges for its size and for what its YAML aliases repeat.
func (b *Budget) ReadFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, budgetBytes+1))
	if err != nil {
		return nil, err
	}
	b.reads++
	b.bytes += len(content)
	text, err := userfile.Decode(content, name)
	if err != nil { // A kustomization may put a binary file into a ConfigMap.
		text = content
	}
	b.chargeAliases(text)
	switch {
	case b.reads > budgetReads:
		return nil, fmt.Errorf("%s: rendering reads more than %d files: split the manifests into several directories", name, budgetReads)
	case b.bytes > budgetBytes:
		return nil, fmt.Errorf("%s: the manifests exceed %d MiB, including repeated files and YAML aliases: split them into several directories",
			name, budgetBytes>>20)
	}
	return content, nil
}

func (b *Budget) chargeAliases(text []byte) {
	if !bytes.ContainsRune(text, '&') || !bytes.ContainsRune(text, '*') {
		return
	}
	decoder := goyaml.NewDecoder(bytes.NewReader(text))
	for b.bytes <= budgetBytes {
		var root goyaml.Node
		if err := decoder.Decode(&root); err != nil {
			return // The renderer reports invalid YAML.
		}
		b.chargeNode(&root, 0)
	}
}

// maxAliasDepth stops an anchor that contains its own alias.
const maxAliasDepth = 100

// chargeNode charges for a node that was reached through a number of aliases.
func (b *Budget) chargeNode(node *goyaml.Node, aliases int) {
	if aliases > 0 {
		b.bytes += aliasedNodeBytes + len(node.Value)
	}
	switch {
	case b.bytes > budgetBytes:
	case aliases > maxAliasDepth:
		b.bytes += budgetBytes
	case node.Kind == goyaml.AliasNode:
		b.chargeNode(node.Alias, aliases+1)
	case node.Kind == goyaml.ScalarNode && node.Style != 0: // Inline patches are YAML in a quoted or block string.
		b.chargeAliases([]byte(node.Value))
	default:
		for _, child := range node.Content {
			b.chargeNode(child, aliases)
		}
	}
}
