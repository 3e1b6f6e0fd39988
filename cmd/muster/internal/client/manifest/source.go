package manifest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// extensions select the files to read in a directory.
var extensions = []string{".yaml", ".yml", ".json"}

// HasExtension reports whether a file in a directory is a manifest, judging by its name.
func HasExtension(name string) bool {
	return slices.Contains(extensions, strings.ToLower(filepath.Ext(name)))
}

// Source describes where to read manifests from.
type Source struct {
	// Paths are files, directories, URLs, or "-" for Stdin.
	Paths []string
	// Recursive also reads subdirectories.
	Recursive bool
	// Stdin is read for the path "-".
	Stdin io.Reader
	// Lenient uses the last of duplicate keys, as kubectl does, instead of failing.
	Lenient bool
	// Check, if set, must accept each path before it is read. Paths are then only files, and a Budget applies.
	Check func(path string) error

	budget *Budget
}

// Read returns all manifests, ordered by path, then by file name, then by position in the file. Errors include
// the source position.
func (s Source) Read(ctx context.Context) ([]Manifest, error) {
	s.budget = &Budget{}
	var out []Manifest
	for _, path := range s.Paths {
		files, err := s.files(path)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			some, err := s.readFile(ctx, file)
			if err != nil {
				return nil, err
			}
			out = append(out, some...)
		}
	}
	return out, nil
}

// files expands a path to files. A file that is named explicitly may have any extension.
func (s Source) files(path string) ([]string, error) {
	if s.Check != nil {
		return []string{path}, RejectToolInput(path)
	}
	if path == "-" || isURL(path) {
		return []string{path}, nil
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && strings.Contains(path, ",") {
		return s.expandPaths(strings.Split(path, ","))
	}
	if err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	if !info.IsDir() {
		return []string{path}, RejectToolInput(path)
	}
	return s.directory(path)
}

// expandPaths expands several paths, because kubectl also accepts -f a.yaml,b.yaml.
func (s Source) expandPaths(paths []string) ([]string, error) {
	var out []string
	for _, path := range paths {
		files, err := s.files(path)
		if err != nil {
			return nil, err
		}
		out = append(out, files...)
	}
	return out, nil
}

// directory returns the manifest files in a directory.
func (s Source) directory(path string) ([]string, error) {
	var files []string
	root := path + string(filepath.Separator) // the separator makes WalkDir follow a symlink to the directory
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != root && !s.Recursive:
			return fs.SkipDir
		case !d.IsDir() && HasExtension(name):
			files = append(files, name)
		}
		if d.IsDir() {
			return nil
		}
		return RejectToolInput(name)
	})
	if err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("read manifests: no %s files in %s%s", strings.Join(extensions, ", "), path, s.hint())
	}
	return files, nil
}

// RejectToolInput returns an error if a file is the input of kustomize or Helm.
func RejectToolInput(name string) error {
	switch filepath.Base(name) {
	case "kustomization.yaml", "kustomization.yml", "Kustomization":
		return fmt.Errorf("%s must be rendered with kustomize: muster apply -k %s, or kubectl kustomize %[2]s | muster apply -f -", name, filepath.Dir(name))
	case "Chart.yaml":
		return fmt.Errorf("%s must be rendered with helm: helm template %s | muster apply -f -", name, filepath.Dir(name))
	}
	return nil
}

func (s Source) hint() string {
	if s.Recursive {
		return ""
	}
	return " (use -R to include subdirectories)"
}

func (s Source) readChecked(name string) ([]Manifest, error) {
	if err := s.Check(name); err != nil {
		return nil, err
	}
	raw, err := s.budget.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	return s.Parse(raw, name)
}

func (s Source) readFile(ctx context.Context, name string) ([]Manifest, error) {
	if s.Check != nil {
		return s.readChecked(name)
	}
	if name == "-" {
		raw, err := io.ReadAll(s.Stdin)
		if err != nil {
			return nil, fmt.Errorf("read standard input: %w", err)
		}
		return s.Parse(raw, "stdin")
	}
	if isURL(name) {
		raw, err := fetch(ctx, name)
		if err != nil {
			return nil, err
		}
		return s.Parse(raw, name)
	}
	raw, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	return s.Parse(raw, name)
}
