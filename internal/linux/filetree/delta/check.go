package delta

import (
	"errors"
	"fmt"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
)

// checker rejects records that Apply would fail on, before they are committed.
type checker struct {
	order   filetree.Order
	started bool
	// size is the length of the current file, and done how much of it has passed.
	size, done int64
	// queried is the end of the last query. A sender must not have a range hashed repeatedly.
	queried int64
	// files has a hash of each path that a hard link may name.
	files map[[16]byte]struct{}
}

func (c *checker) next(r record) error {
	switch {
	case isEntry(r.kind):
		return c.entry(r.entry)
	case !c.started:
		return unexpected(r)
	case r.kind == kindEnd:
		return nil
	case r.length == 0 || r.offset < c.done || r.offset > c.size || r.length > c.size-r.offset,
		r.kind == kindQuery && (r.length > windowSize || r.offset < c.queried):
		return fmt.Errorf("%w: invalid range", ErrCorrupt)
	case r.kind == kindQuery:
		c.queried = r.offset + r.length
	default:
		c.done = r.offset + r.length
	}
	return nil
}

func (c *checker) entry(e filetree.Entry) error {
	if _, err := c.order.Next(e); errors.Is(err, budget.ErrExceeded) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if !c.started {
		c.started, c.files = true, map[[16]byte]struct{}{}
	}
	c.size, c.done, c.queried = 0, 0, 0
	if e.HasContent() {
		c.size = e.Size
	}
	if e.LinkTo != "" {
		if _, ok := c.files[hashKey([]byte(e.LinkTo))]; !ok {
			return fmt.Errorf("%w: hard link %.200q has no target", ErrCorrupt, e.Path)
		}
	} else if !e.Mode.IsDir() {
		c.files[hashKey([]byte(e.Path))] = struct{}{}
	}
	return nil
}
