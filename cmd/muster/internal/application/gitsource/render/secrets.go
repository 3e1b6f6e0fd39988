package render

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	goyaml "go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/kustomize"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/redact"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// maxSecretFile limits the files that are searched for secrets.
const maxSecretFile = 4 << 20

// buildKustomization removes the values of Secrets from Kustomize's errors, which quote whole generators, patches and objects.
func (r Repository) buildKustomization(dir string) ([]manifest.Manifest, error) {
	used := map[string]bool{}
	manifests, err := kustomize.Build(dir, func(path string) error {
		used[path] = true
		return r.Check(path)
	})
	if err == nil {
		return manifests, nil
	}
	finder := secretFinder{check: r.Check}
	for path := range used {
		finder.dir = filepath.Dir(path)
		finder.searchText(finder.read(path))
	}
	return nil, errors.New(redact.Filter{Root: r.Root}.With(finder.values...).Text(err.Error()))
}

// secretFinder collects the values of Secrets from Kustomize's input, which may be malformed.
type secretFinder struct {
	check func(path string) error
	// dir is the directory of the current file.
	dir    string
	values []string
}

// read returns nil for a rejected, missing or large file.
func (f *secretFinder) read(path string) []byte {
	if err := f.check(path); err != nil {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil || info.Size() > maxSecretFile {
		return nil
	}
	content, _ := os.ReadFile(path)
	return content
}

func (f *secretFinder) searchText(text []byte) {
	if !bytes.Contains(bytes.ToLower(text), []byte("secret")) {
		return
	}
	decoder := goyaml.NewDecoder(bytes.NewReader(text))
	for {
		var document any
		if err := decoder.Decode(&document); err != nil {
			return
		}
		f.search(document)
	}
}

func (f *secretFinder) search(node any) {
	items, _ := node.([]any)
	for _, item := range items {
		f.search(item)
	}
	fields, _ := node.(map[string]any)
	switch fields["kind"] {
	case "Secret":
		f.values = append(f.values, scalars(fields["data"], fields["stringData"])...)
	case "SecretGenerator":
		f.addGenerator(fields)
	}
	generators, _ := fields["secretGenerator"].([]any)
	for _, generator := range generators {
		f.addGenerator(generator)
	}
	target, _ := fields["target"].(map[string]any)
	for _, patch := range scalars(fields["patch"], fields["patchesStrategicMerge"]) {
		if target["kind"] == "Secret" || strings.Contains(patch, "kind: Secret") {
			f.values = append(f.values, patch)
			f.searchText([]byte(patch))
		}
	}
	for _, field := range fields {
		f.search(field)
	}
}

func (f *secretFinder) addGenerator(generator any) {
	fields, _ := generator.(map[string]any)
	for _, literal := range scalars(fields["literals"]) {
		f.values = append(f.values, withoutKey(literal))
	}
	for _, file := range scalars(fields["files"]) {
		f.values = append(f.values, string(f.read(filepath.Join(f.dir, withoutKey(file)))))
	}
	for _, file := range scalars(fields["env"], fields["envs"]) {
		for line := range bytes.Lines(f.read(filepath.Join(f.dir, file))) {
			line = bytes.TrimSpace(line)
			numbers := strings.Trim(fmt.Sprintf("%d", line), "[]") // Kustomize prints a line with invalid UTF-8 in this form too.
			f.values = append(f.values, withoutKey(string(line)), numbers)
		}
	}
}

// withoutKey returns the value of [KEY=]VALUE.
func withoutKey(pair string) string { return strings.Trim(pair[strings.Index(pair, "=")+1:], `"'`) }

// scalars returns the values in the nodes, at any depth.
func scalars(nodes ...any) (values []string) {
	for _, node := range nodes {
		switch node := node.(type) {
		case nil:
		case []any:
			values = append(values, scalars(node...)...)
		case map[string]any:
			for _, field := range node {
				values = append(values, scalars(field)...)
			}
		default:
			values = append(values, fmt.Sprint(node))
		}
	}
	return values
}
