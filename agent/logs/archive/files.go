package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/musterhq/muster/agent/logs"
)

const (
	rawSuffix, packedSuffix = ".log", ".zst"
	// mtimeSlack is added to a modification time, which has a coarser clock than the entries.
	mtimeSlack = time.Second
	// maxFileBytes is far more than a log writer puts in one file. A pod that mounts /var/log can write anything.
	maxFileBytes = 64 << 20
	// whole is an offset beyond the end of any file.
	whole = math.MaxInt64
)

// fileID identifies a log file of a pod. It stays the same when the file is rotated, archived or compressed.
type fileID struct {
	container string
	attempt   int
	first     int64 // the time of the first entry, in Unix nanoseconds
}

// file is a live or an archived log file.
type file struct {
	fileID
	path   string
	last   int64 // no entry is later
	size   int64 // on disk
	packed bool
}

// stem is the name of the file in the archive, without its suffix.
func (f file) stem() string {
	return fmt.Sprintf("%s.%d.%d.%d", f.container, f.attempt, f.first, f.last)
}

// end is the offset after the last entry.
func (f file) end() int64 {
	if f.packed {
		return whole
	}
	return f.size
}

// archivedFiles lists the log files in a pod's directory of the archive.
func archivedFiles(dir string) ([]file, error) {
	entries, err := readDir(dir)
	var files []file
	for _, e := range entries {
		parts, suffix := strings.Split(e.Name(), "."), filepath.Ext(e.Name())
		if len(parts) != 5 || (suffix != rawSuffix && suffix != packedSuffix) {
			continue
		}
		attempt, errAttempt := strconv.Atoi(parts[1])
		first, errFirst := strconv.ParseInt(parts[2], 10, 64)
		last, errLast := strconv.ParseInt(parts[3], 10, 64)
		if info, err := e.Info(); errors.Join(err, errAttempt, errFirst, errLast) == nil {
			files = append(files, file{fileID{parts[0], attempt, first}, filepath.Join(dir, e.Name()), last, info.Size(), suffix == packedSuffix})
		}
	}
	return files, err
}

// livePaths lists the files that a pod's logs may have: CONTAINER/ATTEMPT.log, and the rotated ATTEMPT.log.N.
// A rotation increases N, so a caller that opens the paths in order may see a file twice, but misses none if
// spare adds the names that the next rotation creates.
func (a *Archive) livePaths(p logs.Pod, spare bool) ([]string, error) {
	containers, err := readDir(a.cfg.Live.Container(p, ""))
	var paths []string
	for _, c := range containers {
		if !c.IsDir() || strings.Contains(c.Name(), ".") {
			continue
		}
		dir := a.cfg.Live.Container(p, c.Name())
		entries, listErr := readDir(dir)
		err = errors.Join(err, listErr)
		for _, e := range entries {
			attempt, rotation, ok := strings.Cut(e.Name(), rawSuffix)
			n, _ := strconv.Atoi(strings.TrimPrefix(rotation, "."))
			if !ok || (rotation != "" && n == 0) {
				continue
			}
			paths = append(paths, filepath.Join(dir, e.Name()))
			if spare {
				paths = append(paths, filepath.Join(dir, attempt+rawSuffix+"."+strconv.Itoa(n+1)))
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths), err
}

// openLive opens and identifies a live file. It returns os.ErrNotExist for anything but a log with entries.
func openLive(path string) (*os.File, file, error) {
	opened, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ELOOP) {
		err = os.ErrNotExist
	}
	if err != nil {
		return nil, file{}, err
	}
	info, errInfo := opened.Stat()
	name, _, _ := strings.Cut(filepath.Base(path), ".")
	attempt, errName := strconv.Atoi(name)
	var head [64]byte // enough for the time, the stream and the tags
	n, errRead := opened.ReadAt(head[:], 0)
	line, _, _ := bytes.Cut(head[:n], []byte("\n"))
	entry, ok := logs.Parse(line)
	if !ok || errInfo != nil || errName != nil || (errRead != nil && !errors.Is(errRead, io.EOF)) || !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		opened.Close()
		return nil, file{}, os.ErrNotExist
	}
	id := fileID{filepath.Base(filepath.Dir(path)), attempt, entry.Time.UnixNano()}
	return opened, file{fileID: id, path: path, last: max(id.first, info.ModTime().Add(mtimeSlack).UnixNano()), size: info.Size()}, nil
}

// files lists a pod's log files, each once. It lists the live files first, because a file is in the archive
// before it is removed from the live logs.
func (a *Archive) files(p logs.Pod) (map[fileID]file, error) {
	paths, err := a.livePaths(p, true)
	if err != nil {
		return nil, err
	}
	files := map[fileID]file{}
	for _, path := range paths {
		opened, f, err := openLive(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		opened.Close()
		files[f.fileID] = f
	}
	a.mu.Lock()
	archived, err := archivedFiles(a.podDir(p))
	a.mu.Unlock()
	for _, f := range archived {
		if known, ok := files[f.fileID]; !ok || f.last > known.last {
			files[f.fileID] = f
		}
	}
	return files, err
}

// open opens a listed file, which may have been rotated, archived or compressed since. It returns
// os.ErrNotExist if the file has been dropped.
func (a *Archive) open(p logs.Pod, f file) (*blocks, error) {
	const attempts = 10
	for range attempts {
		var opened *os.File
		var err error
		found := f
		if filepath.Dir(f.path) == a.podDir(p) {
			opened, err = os.Open(f.path)
		} else {
			opened, found, err = openLive(f.path)
		}
		switch {
		case err == nil && found.fileID == f.fileID:
			return &blocks{file: opened, packed: f.packed}, nil
		case err == nil:
			opened.Close()
		case !errors.Is(err, os.ErrNotExist):
			return nil, err
		}
		files, err := a.files(p)
		if err != nil {
			return nil, err
		}
		f = files[f.fileID]
		if f.path == "" {
			break
		}
	}
	return nil, os.ErrNotExist
}

// readDir treats a missing directory as empty.
func readDir(dir string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENAMETOOLONG) {
		return nil, nil
	}
	return entries, err
}
