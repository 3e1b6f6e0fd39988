package traefik

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/userfile"
)

// extensions are those of Traefik's files, in the order in which it looks for them.
var extensions = []string{".toml", ".yaml", ".yml"}

// mount is a file or directory in Traefik's container. It has a local source or content, unless it is a volume.
type mount struct {
	target, source, content string
}

// filesystem is the part of a container's files that the Compose file supplies.
type filesystem struct {
	mounts []mount
	check  func(path string) error
}

func filesystemOf(s Service, c Config) filesystem {
	var mounts []mount
	for _, volume := range s.Volumes {
		m := mount{target: path.Clean(volume.Target)}
		if volume.Type == types.VolumeTypeBind {
			m.source = volume.Source
		}
		mounts = append(mounts, m)
	}
	for _, reference := range s.Configs {
		config := c.Configs[reference.Source]
		target := path.Join("/", cmp.Or(reference.Target, reference.Source))
		mounts = append(mounts, mount{target: target, source: config.File, content: config.Content})
	}
	slices.SortStableFunc(mounts, func(a, b mount) int { return len(b.target) - len(a.target) })
	return filesystem{mounts: mounts, check: c.Check}
}

func within(name, directory string) bool { return strings.HasPrefix(name+"/", directory+"/") }

// locate returns the origin of a path in the container. The error is fs.ErrNotExist if no mount has the path.
func (f filesystem) locate(name string) (mount, error) {
	i := slices.IndexFunc(f.mounts, func(m mount) bool { return within(name, m.target) })
	if i < 0 {
		return mount{}, fs.ErrNotExist
	}
	m := f.mounts[i]
	if m.content != "" {
		return m, nil
	}
	if err := f.check(m.source); err != nil && m.source != "" {
		return m, err
	}
	if _, err := os.Stat(m.source); err != nil {
		return m, fmt.Errorf("the source of %s is not a readable path on this machine", m.target)
	}
	m.source = filepath.Join(m.source, strings.TrimPrefix(name, m.target))
	if err := f.check(m.source); err != nil {
		return m, err
	}
	_, err := os.Stat(m.source)
	return m, err
}

// list returns the configuration files in a directory and below it.
func (f filesystem) list(directory string) (names []string, err error) {
	roots := []string{directory}
	for _, m := range f.mounts {
		if within(m.target, directory) {
			roots = append(roots, m.target)
		}
	}
	for _, root := range roots {
		names = append(names, root)
		m, locateErr := f.locate(root)
		if locateErr != nil && !errors.Is(locateErr, fs.ErrNotExist) {
			err = locateErr
		}
		if locateErr != nil || m.source == "" {
			continue
		}
		// A file is not a directory to walk, and an unreadable directory has no middlewares that a router could use.
		_ = fs.WalkDir(os.DirFS(m.source), ".", func(name string, _ fs.DirEntry, _ error) error {
			names = append(names, path.Join(root, name))
			return nil
		})
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(extensions, path.Ext(name)) })
	slices.Sort(names)
	return slices.Compact(names), err
}

// read returns the settings in a YAML or TOML file.
func (f filesystem) read(name string, at project.Path) (settings, error) {
	m, err := f.locate(name)
	text := []byte(m.content)
	if err == nil && m.content == "" {
		text, err = userfile.Read(m.source)
	}
	if err != nil {
		return nil, err
	}
	unmarshal := yaml.Unmarshal
	if path.Ext(name) == ".toml" {
		unmarshal = toml.Unmarshal
	}
	var tree map[string]any
	if err := unmarshal(text, &tree); err != nil {
		return nil, fmt.Errorf("%s: %s", name, strings.Join(strings.Fields(err.Error()), " "))
	}
	found := settings{}
	found.setTree("", tree, at)
	return found, nil
}
