package ingresscheck

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/userfile"
)

// files expands a path to files. Unlike `muster apply`, it walks a whole repository, where many files are not
// manifests.
func files(path string) ([]string, error) {
	if path == "-" {
		return []string{path}, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	if !info.IsDir() {
		return []string{path}, nil
	}
	var out []string
	root := path + string(filepath.Separator) // follows a symlink to the directory
	err = filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return fmt.Errorf("read manifests: %w", err)
		case d.IsDir() && d.Name() == ".git":
			return fs.SkipDir
		case !d.IsDir() && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name))):
			out = append(out, name)
		}
		return nil
	})
	return out, err
}

var ingressKind = regexp.MustCompile(`(?m)^kind: *["']?Ingress\b|"kind": *"Ingress"`)

// hasIngress reports whether an unparsable file may be a template of an Ingress.
func hasIngress(file string) bool {
	raw, err := os.ReadFile(file)
	text := userfile.Text(raw)
	isUnknownEncoding := bytes.ContainsRune(text, 0)
	return err != nil || isUnknownEncoding || ingressKind.Match(text)
}
