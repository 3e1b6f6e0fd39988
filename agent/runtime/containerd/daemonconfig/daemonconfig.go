// Package daemonconfig reads containerd's configuration file, usually /etc/containerd/config.toml.
package daemonconfig

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// The bounds on containerd's configuration.
const (
	maxFiles     = 256
	maxFileBytes = 1 << 20
)

// file is one configuration file.
type file struct {
	Imports []string                  `toml:"imports"`
	Plugins map[string]map[string]any `toml:"plugins"`
}

// Decode reads a plugin's table from a configuration file and its imports, in containerd's order. names are the
// plugin's names in the versions of the format. A later file overrides single keys. containerd needs no
// configuration, so the first file may be missing. text is what was read, even after an error.
func Decode(path string, names []string, into any) (text []byte, err error) {
	merged := map[string]any{}
	for i, paths := 0, []string{path}; i < len(paths); i++ {
		f, content, err := readFile(paths[i])
		if i == 0 && errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		text = append(append(text, content...), '\n')
		if err != nil {
			return text, err
		}
		for _, name := range names {
			merge(merged, f.Plugins[name])
		}
		for _, next := range imported(paths[i], f.Imports) {
			if !slices.Contains(paths, next) {
				paths = append(paths, next)
			}
		}
		if len(paths) > maxFiles {
			return text, fmt.Errorf("%s imports more than %d files", path, maxFiles)
		}
	}
	table, err := toml.Marshal(merged)
	if err == nil {
		err = toml.Unmarshal(table, into)
	}
	if err != nil {
		return text, fmt.Errorf("read the CRI plugin's settings in %s: %w", path, err)
	}
	return text, nil
}

func readFile(path string) (out file, text []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return out, nil, err
	}
	defer f.Close()
	if text, err = io.ReadAll(io.LimitReader(f, maxFileBytes+1)); err != nil {
		return out, nil, err
	}
	if len(text) > maxFileBytes {
		return out, text, fmt.Errorf("%s is larger than %d bytes", path, maxFileBytes)
	}
	err = toml.Unmarshal(text, &out)
	if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := syntax.Position()
		err = fmt.Errorf("%s:%d: %w", path, line, err)
	} else if err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return out, text, err
}

// imported resolves the imports of a file, which may be relative or patterns.
func imported(parent string, imports []string) (paths []string) {
	for _, name := range imports {
		if !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(parent), name)
		}
		matches := []string{filepath.Clean(name)}
		if strings.Contains(name, "*") {
			matches, _ = filepath.Glob(name) // containerd does not start with an invalid pattern.
		}
		paths = append(paths, matches...)
	}
	return paths
}

func merge(into, from map[string]any) {
	for key, value := range from {
		old, wasTable := into[key].(map[string]any)
		if table, ok := value.(map[string]any); ok && wasTable {
			merge(old, table)
		} else {
			into[key] = value
		}
	}
}
