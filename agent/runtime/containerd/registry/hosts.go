package registry

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker/config"
	"github.com/containerd/errdefs"
	"github.com/pelletier/go-toml/v2"

	"github.com/musterhq/muster/internal/userfile"
)

// defaultDir is the directory for the registries that have none.
const defaultDir = "_default"

// hostDir returns a host's configuration directory or "", and whether the directory has a hosts.toml. An invalid
// file fails the pull. containerd would only log the error, and continue without the file's mirrors, certificates
// and credentials.
func (c Config) hostDir(host string) (dir string, hasFile bool, err error) {
	for _, root := range append([]string{c.CertsDir}, filepath.SplitList(c.Settings.Registry.ConfigPath)...) {
		if root == "" {
			continue
		}
		dir, err := config.HostDirFromRoot(root)(host)
		if errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return "", false, err
		}
		path := filepath.Join(dir, "hosts.toml")
		info, err := os.Stat(path)
		return dir, err == nil && info.Size() > 0, checkHosts(path)
	}
	return "", false, nil
}

// checkHosts returns an error with the line that containerd cannot use. A missing file and unknown fields are
// not errors.
func checkHosts(path string) error {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var file struct {
		hostFields
		Server string                 `toml:"server"`
		Hosts  map[string]*hostFields `toml:"host"`
	}
	if err := toml.NewDecoder(bytes.NewReader(content)).EnableUnmarshalerInterface().Decode(&file); err != nil {
		if at := (*toml.DecodeError)(nil); errors.As(err, &at) {
			line, _ := at.Position()
			// containerd reads the file itself, so it cannot be converted here.
			if text := userfile.Text(content); line == 1 && len(text) > 0 && text[0] != content[0] {
				return fmt.Errorf("%s:1: the file has a byte order mark or is UTF-16; save it as UTF-8 without a byte order mark", path)
			}
			if text := strings.Split(string(content), "\n"); line <= len(text) && userfile.Lookalike(text[line-1]) != "" {
				return fmt.Errorf("%s:%d: the line contains %s", path, line, userfile.Lookalike(text[line-1]))
			}
			return fmt.Errorf("%s:%d: %w", path, line, err)
		}
		return fmt.Errorf("%s: %w", path, err)
	}
	for _, address := range append(slices.Sorted(maps.Keys(file.Hosts)), file.Server) {
		whole := address
		if !strings.HasPrefix(whole, "http") {
			whole = "https://" + whole
		}
		if _, err := url.Parse(whole); err != nil {
			before, _, _ := strings.Cut(string(content), address)
			return fmt.Errorf("%s:%d: %w", path, 1+strings.Count(before, "\n"), err)
		}
	}
	return nil
}
