package logs

import (
	"errors"
	"io"
)

// errLimit means that LimitBytes were written.
var errLimit = errors.New("limit reached")

// output filters entries and writes them as the container wrote them.
type output struct {
	w    io.Writer
	opts Options
	left int64 // bytes still to be written; below 0 for no limit
	// inside is true if the last written entry was a partial line.
	inside bool
}

func (o *output) line(raw []byte) error {
	e, ok := Parse(raw)
	if !ok {
		return nil // A torn line, as after a crash of the machine.
	}
	if e.Time.Before(o.opts.Since) {
		return nil
	}
	var buf []byte
	if o.opts.Timestamps && !o.inside {
		buf = append(append(buf, e.Stamp...), ' ')
	}
	buf = append(buf, e.Text...)
	if !e.Partial {
		buf = append(buf, '\n')
	}
	o.inside = e.Partial
	return o.write(buf)
}

func (o *output) write(b []byte) error {
	if o.left >= 0 {
		b = b[:min(int64(len(b)), o.left)]
		o.left -= int64(len(b))
	}
	if _, err := o.w.Write(b); err != nil {
		return err
	}
	if o.left == 0 {
		return errLimit
	}
	return nil
}
