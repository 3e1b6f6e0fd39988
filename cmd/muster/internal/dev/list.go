package dev

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/musterhq/muster/internal/text/columns"
)

// linkDir has a symlink to the directory of each cluster that was started since the last boot.
const linkDir = "/run/muster-dev"

// link lets List find the cluster while none of its processes runs.
func (c *Cluster) link() error {
	if err := os.MkdirAll(linkDir, 0o755); err != nil {
		return err
	}
	path := filepath.Join(linkDir, c.Name)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(c.dir, path)
}

func (c *Cluster) unlink() {
	path := filepath.Join(linkDir, c.Name)
	if dir, _ := os.Readlink(path); dir == c.dir {
		_ = os.Remove(path)
		_ = os.Remove(linkDir) // It is not empty until the last cluster is gone.
	}
}

// Summary describes a cluster in one line.
type Summary struct {
	Name string `json:"name"`
	// State is running, stopped, or partial if only some processes run.
	State   string `json:"state"`
	Servers int    `json:"servers"`
	Nodes   int    `json:"nodes"`
	DataDir string `json:"dataDir"`
}

// Summaries is a list of clusters.
type Summaries []Summary

// List returns the clusters in DefaultRoot, and those elsewhere that have run since the last boot.
func List() (Summaries, error) {
	dirs, _ := filepath.Glob(filepath.Join(DefaultRoot, "*"))
	if _, err := entriesOf(DefaultRoot); err != nil {
		return nil, fmt.Errorf("list clusters: %w: run it with sudo", err)
	}
	links, _ := filepath.Glob(filepath.Join(linkDir, "*"))
	for _, link := range links {
		if dir, err := os.Readlink(link); err == nil {
			dirs = append(dirs, dir)
		}
	}
	return summarize(dirs)
}

func summarize(dirs []string) (Summaries, error) {
	out := Summaries{}
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
		c, err := load(dir)
		if errors.Is(err, fs.ErrPermission) {
			return nil, needsRoot(err, filepath.Base(dir))
		}
		if err == nil {
			out = append(out, Summary{Name: c.Name, State: c.state(), Servers: len(c.ofRole(Server)), Nodes: len(c.ofRole(Node)), DataDir: dir})
		}
	}
	slices.SortStableFunc(out, func(a, b Summary) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

func (c *Cluster) state() string {
	if !c.runs() {
		return "stopped"
	}
	all := []Process{c.Balancer}
	for _, m := range c.Members {
		all = append(all, m.Processes...)
	}
	if slices.ContainsFunc(all, func(p Process) bool { return p.state() != "running" }) {
		return "partial"
	}
	return "running"
}

// Print prints a table.
func (s Summaries) Print(out io.Writer) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "NAME\tSTATE\tSERVERS\tNODES\tDATA-DIR")
	for _, c := range s {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s\n", c.Name, c.State, c.Servers, c.Nodes, c.DataDir)
	}
	return w.Flush()
}
