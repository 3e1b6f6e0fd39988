//go:build long

package soak_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// sample has counts, and sizes in KiB, by name.
type sample map[string]int64

var (
	statusLine = regexp.MustCompile(`(?m)^(\w+) +\S+ +(server|agent|containerd) +(\d+)`)
	rssAnon    = regexp.MustCompile(`RssAnon:\s+(\d+)`)
	vitalsLine = regexp.MustCompile(`msg=vitals.* goroutines=(\d+) .*heapBytes=(\d+)`)
)

// sample fails if a process has exited.
func (c *cluster) sample(ctx context.Context) (sample, error) {
	s := sample{"disk backups": diskUse(c.backups)}
	status, err := c.Dev(ctx, "status")
	processes := statusLine.FindAllStringSubmatch(status, -1)
	if len(processes) != 5 {
		return nil, errors.Join(err, fmt.Errorf("want 5 processes in\n%s", status))
	}
	var errs []error
	for _, p := range processes {
		member, process, pid := p[1], p[2], p[3]
		errs = append(errs, s.addProcess(member+"-"+process, pid))
		if process != "containerd" {
			errs = append(errs, s.addVitals(ctx, c.Dir, member+"-"+process, pid),
				s.addDirectories(strings.TrimRight(member, "12"), filepath.Join(c.Dir, member)))
		}
		if process == "agent" {
			errs = append(errs, s.addNode(pid))
		}
	}
	footprint, err := harness.Footprint()
	s["cgroups"], s["processes"] = int64(len(footprint["cgroups"])), int64(len(footprint["processes"]))
	return s, errors.Join(append(errs, err)...)
}

func (s sample) addProcess(name, pid string) error {
	status, err := os.ReadFile("/proc/" + pid + "/status")
	match := rssAnon.FindStringSubmatch(string(status))
	if match == nil {
		return errors.Join(err, fmt.Errorf("%s has exited", name))
	}
	fds, err := os.ReadDir("/proc/" + pid + "/fd")
	s["memory RssAnon "+name], s["fds "+name] = number(match[1]), int64(len(fds))
	return err
}

// addVitals adds what a process logs after SIGUSR1.
func (s sample) addVitals(ctx context.Context, dir, name, pid string) error {
	log := filepath.Join(dir, "logs", name+".log")
	before, err := os.Stat(log)
	if err != nil {
		return err
	}
	if err := syscall.Kill(int(number(pid)), syscall.SIGUSR1); err != nil {
		return err
	}
	return poll.Until(ctx, func() error {
		data, err := os.ReadFile(log)
		if err != nil {
			return err
		}
		match := vitalsLine.FindStringSubmatch(string(data[before.Size():]))
		if match == nil {
			return fmt.Errorf("%s has not logged its vitals", name)
		}
		s["goroutines "+name], s["memory heap "+name] = number(match[1]), number(match[2])>>10
		return nil
	})
}

// addNode adds what pods create in an agent's namespaces. Pods move between the nodes, so the values are totals.
func (s sample) addNode(pid string) error {
	for name, file := range map[string]string{"mounts": "mountinfo", "interfaces": "net/dev"} {
		data, err := os.ReadFile(filepath.Join("/proc", pid, file))
		if err != nil {
			return err
		}
		s[name] += int64(strings.Count(string(data), "\n"))
	}
	for _, dir := range []string{"/run", "/var/log", "/var/lib/kubelet"} {
		s["disk "+dir] += diskUse(filepath.Join("/proc", pid, "root", dir))
	}
	return nil
}

// addDirectories adds each entry of a data directory, and of its subdirectories that hold several kinds of data.
func (s sample) addDirectories(name, dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		name, path := name+"/"+entry.Name(), filepath.Join(dir, entry.Name())
		if name == "node/agent" || name == "server/raft" {
			err = errors.Join(err, s.addDirectories(name, path))
		} else {
			s["disk "+name] += diskUse(path)
		}
	}
	return err
}

// diskUse returns the KiB of a directory tree. It skips files that disappear meanwhile.
func diskUse(root string) (size int64) {
	_ = filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		if syscall.Lstat(path, &stat) == nil {
			size += max(stat.Blocks/2, 4) // Empty files count too.
		}
		return nil
	})
	return size
}

// number converts digits that a regular expression has matched.
func number(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}
