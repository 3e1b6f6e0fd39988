package podcopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// kind is what a path names.
type kind string

const (
	directory = kind(agentexec.Directory)
	// file is a regular file, or a symlink that is not followed.
	file    = kind(agentexec.File)
	missing = kind(agentexec.Missing)
	special = kind(agentexec.Special)
)

// location is one end of a copy. Its paths have forward slashes.
type location struct {
	// typed is the user's path. resolved is absolute, and does not end in a symlink that is to be followed.
	typed, resolved string
	kind            kind
}

// namesDirectory reports whether a path can only be a directory.
func namesDirectory(p string) bool { return strings.HasSuffix(p, "/") || path.Base(p) == "." }

// place returns the directory that receives a copy, and the copy's name there. The name is "." if the directory
// receives the contents of the source.
func place(from, to location) (dir, name string, err error) {
	switch {
	case from.kind == missing:
		return "", "", fmt.Errorf("%s: no such file or directory", from.typed)
	case from.kind == special, to.kind == special:
		return "", "", errors.New("devices, sockets and pipes cannot be copied or replaced: use - for standard input or output")
	case from.kind != directory && namesDirectory(from.typed):
		return "", "", fmt.Errorf("%s is not a directory", from.typed)
	case to.kind == directory:
		name = path.Base(from.typed)
		if name == "/" || name == ".." {
			name = "."
		}
		return to.resolved, name, nil
	case from.kind == directory && to.kind == file:
		return "", "", fmt.Errorf("cannot copy the directory %s to the file %s", from.typed, to.typed)
	case from.kind == file && namesDirectory(to.typed):
		return "", "", fmt.Errorf("%s: no such directory", to.typed)
	}
	dir, name = path.Split(to.resolved)
	return dir, name, nil
}

// statScript prints the kind and the resolved path of $1. $2 says whether it follows a symlink.
const statScript = `p=$1
if [ -L "$p" ] && $2; then p=$(readlink -f "$p") || exit; fi
if [ -L "$p" ] || [ -f "$p" ]; then k=file; elif [ -d "$p" ]; then k=directory; elif [ -e "$p" ]; then k=special; else k=missing; fi
printf '%s %s' $k "$p"`

// statRemote resolves a relative path in the container's root directory, as Docker does. It sets NeedsTar if the agent
// cannot reach the container's files.
func (c *Copier) statRemote(ctx context.Context, typed string, follow bool) (location, error) {
	follow = follow || namesDirectory(typed)
	if c.NeedsTar {
		return c.statWithShell(ctx, typed, follow)
	}
	infos, err := c.files().Stat(ctx, []string{path.Join("/", typed)}, agentexec.StatOptions{Follow: follow, NoDigest: true})
	if errors.Is(err, containerfiles.ErrUnsupported) {
		c.NeedsTar = true
		return c.statWithShell(ctx, typed, follow)
	}
	if err != nil {
		return location{}, err
	}
	found := kind(infos[0].Type)
	if infos[0].Type == agentexec.Symlink {
		found = file
	}
	return location{typed: typed, resolved: infos[0].Resolved, kind: found}, nil
}

func (c *Copier) statWithShell(ctx context.Context, typed string, follow bool) (location, error) {
	var out head
	err := c.run(ctx, nil, &out, "sh", "-c", statScript, "muster", path.Join("/", typed), strconv.FormatBool(follow))
	found, resolved, _ := strings.Cut(out.kept.String(), " ")
	return location{typed: typed, resolved: resolved, kind: kind(found)}, err
}

func statLocal(typed string, follow bool) (location, error) {
	l := location{typed: filepath.ToSlash(typed), kind: special}
	absolute, err := filepath.Abs(typed)
	if err != nil {
		return l, err
	}
	if target, err := filepath.EvalSymlinks(absolute); err == nil && (follow || namesDirectory(l.typed)) {
		absolute = target
	}
	l.resolved = filepath.ToSlash(absolute)
	stat := os.Lstat
	if follow { // A symlink such as /dev/stdout has a target without a path.
		stat = os.Stat
	}
	info, err := stat(absolute)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		l.kind = missing
	case err != nil:
		return l, err
	case info.IsDir():
		l.kind = directory
	case isFile(info.Mode()):
		l.kind = file
	}
	return l, nil
}

func isFile(mode fs.FileMode) bool { return mode.IsRegular() || mode&fs.ModeSymlink != 0 }
