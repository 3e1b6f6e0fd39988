package imagefill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// movedSuffix ends the name of a source whose files have been copied, and that is being removed.
const movedSuffix = ".moved"

// Move describes the move of a VOLUME's temporary directory into a volume.
type Move struct {
	// Source is the temporary directory. No container uses it.
	Source string
	// Dir is the volume on the node, and Below the target within it, or "" for the whole volume.
	Dir, Below string
	// Displaces allows renaming a target that has files, unless a container has been given that target.
	Displaces bool
}

// Conflict is the result of a Move whose target had files. No file is ever replaced. The zero value means no conflict.
type Conflict struct {
	// Displaced is the new name of the target's former directory.
	Displaced string
	// Diverted is the name of the directory that got the source's files in place of the target.
	Diverted string
}

// Move copies the files durably, and then removes the source. It does nothing if the source is missing. After a crash
// between the two steps, the files exist twice.
func (f *Filler) Move(ctx context.Context, m Move) (Conflict, error) {
	unlock, err := f.locks.Lock(ctx, m.Source)
	if err != nil {
		return Conflict{}, err
	}
	defer unlock()
	if err := safedir.Remove(m.Source + movedSuffix); err != nil {
		return Conflict{}, err
	}
	if _, err := os.Lstat(m.Source); errors.Is(err, os.ErrNotExist) {
		return Conflict{}, nil
	}
	conflict, err := f.copyTo(ctx, m)
	if err != nil {
		return conflict, err
	}
	// A source that is partly removed must not be copied again.
	if err := durable.Rename(m.Source, m.Source+movedSuffix); err != nil {
		return conflict, err
	}
	return conflict, safedir.Remove(m.Source + movedSuffix)
}

var errOccupied = errors.New("the target is not an empty directory")

func (f *Filler) copyTo(ctx context.Context, m Move) (Conflict, error) {
	target, reached, err := descend(m.Dir, m.Below)
	if err != nil {
		return Conflict{}, err
	}
	defer target.Close()
	if reached {
		if err := f.copyInto(ctx, m.Source, target); !errors.Is(err, errOccupied) {
			return Conflict{}, err
		}
	}
	above, name := filepath.Split(m.Below)
	parent, _, err := descend(m.Dir, above)
	if err != nil {
		return Conflict{}, err
	}
	defer parent.Close()
	var conflict Conflict
	if reached && m.Displaces && name != "" && !exposed(target) {
		conflict.Displaced, err = displace(parent, name)
	} else {
		conflict.Diverted, err = unusedName(parent, name+".muster-saved")
		name = conflict.Diverted
	}
	if err != nil {
		return Conflict{}, err
	}
	dir, err := ensureDir(parent, name)
	if err != nil {
		return conflict, err
	}
	defer dir.Close()
	return conflict, f.copyInto(ctx, m.Source, dir)
}

// copyInto fails with errOccupied if dir has files.
func (f *Filler) copyInto(ctx context.Context, source string, dir *os.File) error {
	return f.use(ctx, pathOf(dir), func(v volume) error {
		if empty, err := v.isEmpty(); !empty {
			return cmp.Or(err, errOccupied)
		}
		if err := v.stage(ctx, source, Request{}); err != nil {
			return err
		}
		if done, err := v.commit(); !done {
			return cmp.Or(err, errOccupied)
		}
		// The source is removed next, and may be on another file system.
		return os.NewSyscallError("syncfs", unix.Syncfs(v.fd()))
	})
}

func displace(parent *os.File, name string) (string, error) {
	other, err := unusedName(parent, name+".muster-hidden")
	if err != nil {
		return "", err
	}
	return other, os.NewSyscallError("rename", unix.Renameat(int(parent.Fd()), name, int(parent.Fd()), other))
}

// maxNames bounds the search for a name in a directory that containers write to.
const maxNames = 1000

// unusedName returns a numbered name that parent does not have. It reuses the empty directory of a failed attempt.
func unusedName(parent *os.File, prefix string) (string, error) {
	for i := 1; i <= maxNames; i++ {
		name := fmt.Sprintf("%s-%d", prefix, i)
		if err := unix.Unlinkat(int(parent.Fd()), name, unix.AT_REMOVEDIR); err == nil || errors.Is(err, unix.ENOENT) {
			return name, nil
		}
	}
	return "", fmt.Errorf("found no unused name that begins with %s", prefix)
}
