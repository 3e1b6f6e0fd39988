package archive

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// cost is the disk space that a file is charged. The overhead covers its last block and its share of the pod's
// directory and record, and so bounds the number of files.
func cost(size int64) int64 {
	const overhead = 12 << 10
	return size + overhead
}

func (a *Archive) expired(f file) bool {
	return time.Unix(0, f.last).Before(a.clock.Cutoff(a.cfg.Retention))
}

// Release removes all archived logs, to free disk space. Archiving continues afterwards.
func (a *Archive) Release() error {
	if err := a.trim(0); err != nil {
		return fmt.Errorf("release log archive: %w", err)
	}
	return nil
}

// trim removes the files that have expired or exceed the limit, and rebuilds the counters and the queue from the
// disk. Raw files have a separate budget, so that a burst of them does not displace ten times as many
// compressed lines.
func (a *Archive) trim(limit int64) error {
	a.mu.Lock()
	a.queue, a.raw, a.packed = nil, 0, 0
	a.mu.Unlock()
	raw, packed := map[string][]file{}, map[string][]file{}
	var dirs []string
	var drop []file
	namespaces, failed := readDir(a.root())
	for _, ns := range namespaces {
		pods, err := readDir(filepath.Join(a.root(), ns.Name()))
		failed = cmp.Or(failed, err)
		for _, p := range pods {
			dir := filepath.Join(a.root(), ns.Name(), p.Name())
			files, err := archivedFiles(dir)
			failed = cmp.Or(failed, err)
			if len(files) == 0 {
				dirs = append(dirs, dir)
			}
			for _, f := range files {
				switch {
				case a.expired(f):
					drop = append(drop, f)
				case f.packed:
					packed[ns.Name()] = append(packed[ns.Name()], f)
				default:
					raw[ns.Name()] = append(raw[ns.Name()], f)
				}
			}
		}
	}
	rawDrop, rawUsed := excess(raw, limit)
	packedDrop, packedUsed := excess(packed, limit)
	for _, f := range slices.Concat(drop, rawDrop, packedDrop) {
		if err := os.Remove(f.path); !errors.Is(err, os.ErrNotExist) {
			failed = cmp.Or(failed, err)
		}
		dirs = append(dirs, filepath.Dir(f.path))
	}
	slices.Sort(dirs)
	for _, dir := range slices.Compact(dirs) {
		failed = cmp.Or(failed, a.prune(dir))
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.raw, a.packed = a.raw+rawUsed, a.packed+packedUsed
	for _, files := range raw {
		a.queue = append(a.queue, files...)
		a.signal()
	}
	return failed
}

// excess takes files out of the namespaces until the rest fit the limit, and returns them and the cost of the
// rest. It always takes the oldest file of the largest namespace, so a namespace within its equal share loses
// nothing. Once it starts, it frees a tenth of the limit, so that the archive is not listed for every new file.
func excess(namespaces map[string][]file, limit int64) (drop []file, total int64) {
	used := map[string]int64{}
	for ns, files := range namespaces {
		slices.SortFunc(files, func(a, b file) int { return cmp.Compare(a.last, b.last) })
		for _, f := range files {
			used[ns] += cost(f.size)
		}
		total += used[ns]
	}
	if total <= limit {
		return nil, total
	}
	for total > limit-limit/10 {
		var largest string
		for ns := range used {
			if used[ns] > used[largest] {
				largest = ns
			}
		}
		f := namespaces[largest][0]
		drop, namespaces[largest] = append(drop, f), namespaces[largest][1:]
		used[largest] -= cost(f.size)
		total -= cost(f.size)
	}
	return drop, total
}

// prune removes a pod's directory if it has no log files and can get none.
func (a *Archive) prune(dir string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if p, err := readRecord(dir); err == nil && !a.ended(p.Pod) {
		return nil
	}
	if files, err := archivedFiles(dir); err != nil || len(files) > 0 {
		return err
	}
	err := os.RemoveAll(dir)
	_ = os.Remove(filepath.Dir(dir)) // It fails unless this was the namespace's last pod.
	return err
}
