package env

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// Containers write the files that fileKeyRef names, so both their size and the work for one start are bounded.
const (
	maxEnvFile      = 1 << 20
	maxEnvFileReads = 64 << 20
)

// fileValue resolves a fileKeyRef in the volume at dir. As in kubelet, an empty value counts as missing, and a missing
// file is an error even if the variable is optional.
func fileValue(dir string, ref *corev1.FileKeySelector, vars *Variables) (value string, present bool, err error) {
	if dir == "" {
		return "", false, fmt.Errorf("cannot find the volume %q referenced by FileKeyRef", ref.VolumeName)
	}
	if vars.read > maxEnvFileReads {
		return "", false, fmt.Errorf("the container's fileKeyRef variables read more than %d MiB in total; use smaller files",
			maxEnvFileReads>>20)
	}
	text, err := readEnvFile(dir, ref.Path)
	vars.read += len(text)
	if err == nil {
		value, err = lookUpEnv(text, ref.Key)
	}
	if err != nil {
		return "", false, fmt.Errorf("couldn't parse env file %q in volume %q: %w", ref.Path, ref.VolumeName, err)
	}
	if value == "" && !ptr.Deref(ref.Optional, false) {
		return "", false, fmt.Errorf("environment variable key %q not found in file %q of volume %q", ref.Key, ref.Path, ref.VolumeName)
	}
	return value, value != "", nil
}

// readEnvFile reads a regular file in a volume. Symlinks resolve as if the volume were the root directory.
func readEnvFile(dir, name string) (string, error) {
	root, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	defer unix.Close(root)
	// With O_PATH, a FIFO or a device node is not opened before its type is known.
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS}
	fd, err := unix.Openat2(root, name, how)
	if err != nil {
		return "", err
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return "", err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG {
		return "", errors.New("not a regular file")
	}
	// O_NONBLOCK keeps a lease on the file from blocking the open.
	f, err := os.OpenFile("/proc/self/fd/"+strconv.Itoa(fd), os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxEnvFile+1))
	if len(b) > maxEnvFile {
		return "", fmt.Errorf("the file is larger than %d MiB", maxEnvFile>>20)
	}
	return string(b), err
}

// lookUpEnv returns the first value of a key in lines of the form KEY='value', or "". A value may span lines.
// Errors never quote the file, which may hold secrets.
func lookUpEnv(text, key string) (string, error) {
	const blanks = " \t"
	text = strings.ReplaceAll(text, "\r\n", "\n")
	for rest := text; rest != ""; {
		rest = strings.TrimLeft(rest, blanks)
		invalid := func(why string) error {
			return fmt.Errorf("line %d: %s", strings.Count(text[:len(text)-len(rest)], "\n")+1, why)
		}
		line, next, _ := strings.Cut(rest, "\n")
		name, quoted, assigns := strings.Cut(line, "=")
		value := ""
		switch {
		case line == "" || line[0] == '#':
			rest = next
			continue
		case !assigns || name == "" || strings.TrimRight(name, blanks) != name:
			return "", invalid("expected KEY='value', without spaces before '='")
		case strings.TrimLeft(quoted, blanks) != quoted: // As in a shell, a space after '=' assigns nothing.
		case !strings.HasPrefix(quoted, "'"):
			return "", invalid("the value must be enclosed in single quotes")
		default:
			var closed bool
			value, next, closed = strings.Cut(rest[len(name)+len("='"):], "'")
			if !closed {
				return "", invalid("the single quote is not closed")
			}
			line, next, _ = strings.Cut(next, "\n")
			line = strings.TrimLeft(line, blanks)
			if line != "" && line[0] != '#' {
				return "", invalid("only a comment may follow the closing quote")
			}
		}
		if name == key && strings.Contains(value, "\x00") {
			return "", invalid("the value contains a NUL byte")
		}
		if name == key {
			return value, nil
		}
		rest = next
	}
	return "", nil
}
