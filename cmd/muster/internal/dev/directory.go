package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/safedir"
)

// removeDirectory removes the state file last, so that a partly removed directory is still recognized.
func (c *Cluster) removeDirectory() (left []string, err error) {
	entries, err := entriesOf(c.dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		path := filepath.Join(c.dir, entry)
		switch {
		case entry == stateFile:
		case entry == logsDir:
			others, err := removeLogs(path)
			if err != nil {
				return nil, err
			}
			left = append(left, others...)
		case c.owns(entry):
			if err := safedir.Remove(path); err != nil {
				return nil, err
			}
		default:
			left = append(left, path)
		}
	}
	if err := os.Remove(filepath.Join(c.dir, stateFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	err = os.Remove(c.dir)
	// It may be a disk's mount point.
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.EBUSY) || (len(left) > 0 && errors.Is(err, unix.ENOTEMPTY)) {
		err = nil
	}
	return left, err
}

// removeLogs removes the logs of the cluster's processes, and the directory if
// nothing else is in it.
func removeLogs(dir string) (left []string, err error) {
	entries, err := entriesOf(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry)
		if !processLog.MatchString(entry) {
			left = append(left, path)
		} else if err := safedir.Remove(path); err != nil {
			return nil, err
		}
	}
	if len(left) > 0 {
		return left, nil
	}
	return nil, safedir.Remove(dir)
}

// owns reports whether the cluster created a directory entry. Without the state file, members are recognized
// by their name pattern.
func (c *Cluster) owns(entry string) bool {
	if len(c.Members) > 0 && memberName.MatchString(entry) {
		return slices.ContainsFunc(c.Members, func(m *Member) bool { return m.Name == entry })
	}
	return ownedEntry.MatchString(entry)
}

// forRemoval returns the cluster to remove. It rejects a directory that may not be a cluster's.
func forRemoval(name, dir string) (*Cluster, error) {
	c, err := load(dir)
	if err == nil && c.Name != name {
		return nil, fmt.Errorf("%s belongs to cluster %s: `%s` removes that cluster", dir, c.Name, commandFor("down", c.Name, dir))
	}
	if err == nil {
		return c, nil
	}
	if runs := runningDir(name); runs != "" && runs != dir && errors.Is(err, fs.ErrNotExist) {
		return nil, notFoundError(name, dir, runs)
	}
	// Resources named after the cluster can be found without its state file.
	c = &Cluster{Name: name, dir: dir}
	if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Join(DefaultRoot, name) {
		return c, nil
	}
	entries, err := entriesOf(dir)
	if err != nil || len(entries) == 0 {
		return c, err
	}
	foreign := slices.IndexFunc(entries, func(name string) bool { return !ownedEntry.MatchString(name) })
	if foreign >= 0 || !slices.Contains(entries, string(Server)+"1") {
		return nil, fmt.Errorf("%s is not a cluster directory: it contains files, but no %s: check --data-dir", dir, stateFile)
	}
	return c, nil
}

const logsDir = "logs"

// entriesOf lists a directory; one that is absent has no entries.
func entriesOf(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var out []string
	for _, entry := range entries {
		out = append(out, entry.Name())
	}
	return out, nil
}

// The names that a cluster creates: directory entries, member directories and log files.
var (
	ownedEntry = regexp.MustCompile(`^(logs|kubeconfig|resolv\.conf|cluster\.json\.(new|tmp)|(server|node)[0-9]+)$`)
	memberName = regexp.MustCompile(`^(server|node)[0-9]+$`)
	processLog = regexp.MustCompile(`^((server|node)[0-9]+-(server|agent|containerd)|balancer)\.log$`)
)
