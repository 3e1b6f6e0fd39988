package logs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/safedir"
)

// ownerMark is the extended attribute of a directory in /var/log/pods that holds the Dir of the agent that
// created it.
const ownerMark = "user.muster.logs"

// maxFileName is the longest file name on Linux.
const maxFileName = 255

// Store is where a node keeps the logs of its pods.
type Store struct {
	// Dir has an entry for each pod with logs: a symlink to its directory in Public, or the directory itself
	// if an older version created it. The entries
	// distinguish this agent's directories in Public from others.
	Dir string
	// Public is /var/log, where log collectors look. If it is empty, logs are stored only in Dir.
	Public string
	// Keep, if not nil, is called before the logs of a container's attempt are removed, or with an empty
	// container before all logs of a pod are. It may be called again after a crash.
	Keep func(p Pod, container string, attempt int)
}

// Pod names a pod in a Store.
type Pod struct{ Namespace, Name, UID string }

func (p Pod) entry() string { return p.Namespace + "_" + p.Name + "_" + p.UID }

// Path returns the log file of a container's attempt. The path is in Dir, so that it is valid for every
// version of the agent.
func (s Store) Path(p Pod, container string, attempt int) string {
	return filepath.Join(s.Container(p, container), strconv.Itoa(attempt)+".log")
}

// Container is the directory with a file for each attempt of a container.
func (s Store) Container(p Pod, container string) string {
	return filepath.Join(s.Dir, p.entry(), container)
}

func (s Store) publicPod(entry string) string { return filepath.Join(s.Public, "pods", entry) }

// Prepare creates a pod's log directory. It is idempotent.
func (s Store) Prepare(p Pod) error {
	if s.Public == "" {
		return nil
	}
	entry, public := filepath.Join(s.Dir, p.entry()), s.publicPod(p.entry())
	for _, dir := range []string{s.Dir, filepath.Dir(public), s.links()} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("create log directory: %w", err)
		}
	}
	// Create the entry first, so that its target is always known to be ours.
	err := os.Symlink(public, entry)
	if err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("create log directory: %w", err)
	}
	if st, err := os.Lstat(entry); err == nil && st.IsDir() {
		err = os.Symlink(entry, public)
		if errors.Is(err, os.ErrExist) {
			err = nil
		}
		return err
	}
	if err := os.Mkdir(public, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("create log directory: %w", err)
	}
	_ = unix.Setxattr(public, ownerMark, []byte(s.Dir), 0) // Not every filesystem supports it.
	return nil
}

// Adopt repairs the store after an older version has run. It exposes that version's logs to log collectors,
// and finds the logs that it failed to remove.
func (s Store) Adopt() error {
	if s.Public == "" {
		return nil
	}
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return fmt.Errorf("find logs: %w", err)
	}
	if err := s.findLost(); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.Dir)
	if err != nil {
		return fmt.Errorf("find logs: %w", err)
	}
	for _, entry := range entries {
		parts := strings.Split(entry.Name(), "_")
		if !entry.IsDir() || len(parts) != 3 {
			continue
		}
		if err := s.Prepare(Pod{Namespace: parts[0], Name: parts[1], UID: parts[2]}); err != nil {
			return err
		}
	}
	return nil
}

// findLost recreates the missing entries of directories in Public. A directory outlives its entry if
// the data directory was deleted.
func (s Store) findLost() error {
	pods, err := os.ReadDir(filepath.Join(s.Public, "pods"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("find logs: %w", err)
	}
	for _, pod := range pods {
		public, owner := s.publicPod(pod.Name()), make([]byte, unix.PathMax)
		n, err := unix.Lgetxattr(public, ownerMark, owner)
		if err != nil || string(owner[:n]) != s.Dir {
			continue
		}
		if err := os.Symlink(public, filepath.Join(s.Dir, pod.Name())); err != nil && !errors.Is(err, os.ErrExist) {
			return fmt.Errorf("find logs: %w", err)
		}
	}
	return nil
}

func (s Store) links() string { return filepath.Join(s.Public, "containers") }

// link returns the symlink's path. It uses kubelet's naming, from which log collectors identify the
// container.
func (s Store) link(p Pod, container, id string) string {
	name := p.Name + "_" + p.Namespace + "_" + container + "-" + id
	return filepath.Join(s.links(), name[:min(len(name), maxFileName-len(".log"))]+".log")
}

// Link creates the container's symlink in /var/log/containers.
func (s Store) Link(p Pod, container, id string, attempt int) error {
	if s.Public == "" {
		return nil
	}
	target := filepath.Join(s.publicPod(p.entry()), container, strconv.Itoa(attempt)+".log")
	if err := os.Symlink(target, s.link(p, container, id)); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("link log: %w", err)
	}
	return nil
}

// Unlink removes the container's symlink in /var/log/containers.
func (s Store) Unlink(p Pod, container, id string) error {
	if s.Public == "" {
		return nil
	}
	if err := os.Remove(s.link(p, container, id)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Remove removes all logs of a pod. The entry is removed last, so that an interrupted removal is found and
// repeated.
func (s Store) Remove(uid string) error {
	entries, err := filepath.Glob(filepath.Join(s.Dir, "*_"+uid))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if parts := strings.Split(filepath.Base(entry), "_"); s.Keep != nil && len(parts) == 3 {
			s.Keep(Pod{Namespace: parts[0], Name: parts[1], UID: parts[2]}, "", 0)
		}
		if s.Public != "" {
			if err := s.removePublic(filepath.Base(entry)); err != nil {
				return err
			}
		}
		if err := safedir.Remove(entry); err != nil {
			return err
		}
	}
	return nil
}

// RemoveAll removes the logs of all pods, and directories of Public that are empty then.
func (s Store) RemoveAll() error {
	if s.Public != "" {
		// Directories may have outlived their entries.
		if err := os.MkdirAll(s.Dir, 0o755); err != nil {
			return fmt.Errorf("find logs: %w", err)
		}
		if err := s.findLost(); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(s.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("find logs: %w", err)
	}
	var errs []error
	for _, entry := range entries {
		if s.Public != "" {
			if err := s.removePublic(entry.Name()); err != nil {
				errs = append(errs, err)
				continue // Keep the entry, which marks the directory as ours.
			}
		}
		errs = append(errs, safedir.Remove(filepath.Join(s.Dir, entry.Name())))
	}
	if s.Public != "" {
		for _, dir := range []string{s.links(), s.publicPod("")} {
			_ = os.Remove(dir)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return safedir.Remove(s.Dir)
}

// removePublic removes a pod's symlinks and directory in Public. For a pod of an older version, the directory
// is a symlink too.
func (s Store) removePublic(entry string) error {
	public := s.publicPod(entry)
	parts := strings.SplitN(entry, "_", 3)
	if len(parts) == 3 {
		links, err := filepath.Glob(filepath.Join(s.links(), parts[1]+"_"+parts[0]+"_*.log"))
		if err != nil {
			return err
		}
		for _, link := range links {
			// Another pod of this name may be there already.
			target, err := os.Readlink(link)
			if err != nil || !strings.HasPrefix(target, public+"/") {
				continue
			}
			if err := os.Remove(link); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return safedir.Remove(public)
}
