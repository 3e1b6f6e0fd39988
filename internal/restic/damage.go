package restic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"github.com/musterhq/muster/internal/text/clip"
)

// Muster's additions to a repository, which restic ignores. They contain only the names of files, and are not encrypted.
const (
	// markName exists from the discovery of a damaged file until the end of the repair.
	markName = "muster/damaged"
	// cursorName records how far the rotating verification has come.
	cursorName = "muster/verified"
)

// markTimeout bounds the saving of a mark, which outlives the caller's context.
const markTimeout = 10 * time.Second

// mark is the content of markName.
type mark struct {
	// File is the first file that was found to be damaged.
	File string `json:"file"`
	// After is the last pack that the repair has read.
	After ID `json:"after,omitzero"`
}

// isPackOrIndex reports whether a name, which may come from a node, is that of a pack or an index file.
func isPackOrIndex(name string) bool {
	id, err := ParseID(path.Base(name))
	return err == nil && (name == FileName(dataDir, id) || name == FileName(indexDir, id))
}

// Mark records in the repository that a file is damaged, if cause is a DamageError of a pack or an index file.
// Until Repair has run, Check then fails. A damaged snapshot, and data that is in no index, need no mark, because no backup
// relies on them.
func (r *Repository) Mark(ctx context.Context, cause error) error {
	damage, ok := errors.AsType[*DamageError](cause)
	if !ok || !isPackOrIndex(damage.File) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), markTimeout)
	defer cancel()
	// An existing mark may have the progress of a repair.
	if marked, err := r.loadNote(ctx, markName, new(mark)); marked || err != nil {
		return err
	}
	return r.saveNote(ctx, markName, mark{File: damage.File})
}

// marking marks the damage that err reports, and returns err.
func (r *Repository) marking(ctx context.Context, err error) error {
	_ = r.Mark(ctx, err) // The destination may be read-only. The caller learns of the damage from err.
	return err
}

// KnownDamage returns ErrDamaged if the repository has a mark.
func (r *Repository) KnownDamage(ctx context.Context) error {
	m := mark{File: "a file"} // An administrator may have created an empty mark.
	if marked, err := r.loadNote(ctx, markName, &m); !marked || err != nil {
		return err
	}
	return damagedFile(clip.Bytes(m.File, 100), "%.100s is missing or altered", m.File)
}

// loadNote reads one of Muster's files. An altered file counts as empty, which only causes more reading.
func (r *Repository) loadNote(ctx context.Context, name string, into any) (exists bool, err error) {
	text, err := r.backend.Load(ctx, name, 0, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("load %s: %w", name, err)
	}
	_ = json.Unmarshal(text, into)
	return true, nil
}

func (r *Repository) saveNote(ctx context.Context, name string, value any) error {
	text, err := json.Marshal(value)
	if err == nil {
		err = r.backend.Save(ctx, name, text)
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", name, err)
	}
	return nil
}
