package dev

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/linux/cgroup"
)

// Down removes a cluster and all its resources, whether or not it is running, unless confirm returns an error.
func Down(name, dir string, out io.Writer, confirm func(plan string) error) error {
	if os.Geteuid() != 0 {
		return errors.New("removing a cluster needs root: run it with sudo")
	}
	dir, err := DirOf(name, dir)
	if err != nil {
		return err
	}
	unlock, err := lock(dir)
	if err == nil {
		defer unlock()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c, err := forRemoval(name, dir)
	if err != nil {
		return fmt.Errorf("remove cluster %s: %w", name, err)
	}
	if there, err := c.leftovers(); err != nil {
		return fmt.Errorf("remove cluster %s: %w", name, err)
	} else if !there {
		_, err = fmt.Fprintf(out, "there is no cluster %s in %s\n", name, dir)
		return err
	}
	if err := confirm(fmt.Sprintf("This deletes cluster %s in %s, with its objects, images and volumes.", name, dir)); err != nil {
		return err
	}
	left, err := c.remove()
	if err != nil {
		return fmt.Errorf("remove cluster %s: %w", name, err)
	}
	_, err = fmt.Fprintf(out, "cluster %s removed\n", name)
	if len(left) > 0 {
		_, err = fmt.Fprintf(out, "kept files that the cluster did not create: %s\n", strings.Join(left, ", "))
	}
	return err
}

// leftovers reports whether there is anything to remove. An empty directory counts only below DefaultRoot.
func (c *Cluster) leftovers() (bool, error) {
	entries, err := entriesOf(c.dir)
	if err != nil || len(entries) > 0 {
		return true, err
	}
	if _, err := os.Stat(c.dir); err == nil && filepath.Dir(c.dir) == DefaultRoot {
		return true, nil
	}
	namespaces, err := filepath.Glob(filepath.Join(netnsDir, netnsPrefix(c.Name)+"*"))
	if err != nil || len(namespaces) > 0 {
		return true, err
	}
	pids, err := cgroup.Pids(c.cgroup(""))
	if err != nil || len(pids) > 0 {
		return true, err
	}
	bridges, err := bridgesOf(c.Name)
	return len(bridges) > 0, err
}

// remove removes the cluster in idempotent steps: processes, then their resources, then files. It returns the
// files that it kept because the cluster did not create them.
func (c *Cluster) remove() (left []string, err error) {
	namespaces, err := filepath.Glob(filepath.Join(netnsDir, netnsPrefix(c.Name)+"*"))
	if err != nil {
		return nil, err
	}
	if err := killAll("cluster "+c.Name, func() ([]int, error) { return c.everyPid(namespaces) }); err != nil {
		return nil, err
	}
	if err := c.removeFromMachine(namespaces); err != nil {
		return nil, err
	}
	left, err = c.removeDirectory()
	if err != nil {
		return nil, fmt.Errorf("remove directory: %w", err)
	}
	c.unlink()
	_ = os.Remove(DefaultRoot) // fails until the last cluster is removed
	return left, nil
}

// removeFromMachine removes a cluster's mounts and its resources outside its directory.
func (c *Cluster) removeFromMachine(namespaces []string) error {
	containerds, _ := filepath.Glob(filepath.Join(c.dir, "*", "containerd"))
	for _, dir := range containerds {
		removeShimFiles(dir)
	}
	entries, err := entriesOf(c.dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !c.owns(entry) {
			continue
		}
		if err := unmountBelow(filepath.Join(c.dir, entry)); err != nil {
			return err
		}
	}
	if err := c.removeCgroups(); err != nil {
		return err
	}
	wireguard.RemoveStaleSockets()
	if err := removeNetwork(c.Name); err != nil {
		return err
	}
	for _, path := range namespaces {
		if err := removeNamespace(filepath.Base(path)); err != nil {
			return err
		}
	}
	unshareNamespaces()
	removeMountPoints()
	return c.restoreForwarding()
}

// everyPid lists the recorded processes and those in the cluster's cgroups and namespaces.
func (c *Cluster) everyPid(namespaces []string) ([]int, error) {
	out, err := cgroup.Pids(c.cgroup(""))
	if err != nil {
		return nil, err
	}
	for _, path := range namespaces {
		more, err := inNamespace(filepath.Base(path))
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	recorded := []Process{c.Balancer}
	for _, m := range c.Members {
		recorded = append(recorded, m.Processes...)
	}
	for _, p := range recorded {
		if p.state() != "dead" {
			out = append(out, p.Pid)
		}
	}
	return out, nil
}

// removeCgroups retries briefly, because the kernel releases a cgroup shortly after its last process exits.
func (c *Cluster) removeCgroups() error {
	deadline := time.Now().Add(5 * time.Second)
	for {
		err := cgroup.Remove(c.cgroup(""))
		if err == nil {
			break
		}
		if !errors.Is(err, unix.EBUSY) || time.Now().After(deadline) {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	return cgroup.RemoveEmpty("muster-dev") // removed with the last cluster
}

// restoreForwarding disables IP forwarding when the last cluster is removed, if that cluster enabled it. Docker or
// another program that has started since then keeps it.
func (c *Cluster) restoreForwarding() error {
	if !c.ForwardingWasOff {
		return nil
	}
	others, err := otherClusters()
	if err != nil || others {
		return err
	}
	if needed, err := podnetwork.Kept(); err != nil || len(needed) > 0 {
		return err
	}
	err = os.WriteFile(forwardingFile, []byte("0"), 0)
	if err != nil && !errors.Is(err, unix.EROFS) {
		return fmt.Errorf("disable IP forwarding: %w", err)
	}
	return nil
}
