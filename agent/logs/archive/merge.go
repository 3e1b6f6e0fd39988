package archive

import (
	"cmp"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/logquery"
)

// merge sends the lines of the sources in order. It opens a file only when the merge reaches the file's first
// entry, so only the files of containers that ran at the same time are open together.
func (s *search) merge(waiting []*source) error {
	slices.SortFunc(waiting, func(a, b *source) int { return cmp.Compare(a.first, b.first) })
	var open []*source // the source with the oldest line is last
	for len(waiting)+len(open) > 0 {
		var src *source
		if n := len(open); n == 0 || (len(waiting) > 0 && waiting[0].first <= open[n-1].lines[0].at) {
			src, waiting = waiting[0], waiting[1:]
		} else {
			src, open = open[n-1], open[:n-1]
			if err := s.add(src.take()); err != nil {
				return err
			}
		}
		more, err := s.advance(src)
		if err != nil {
			return err
		}
		if more {
			i, _ := slices.BinarySearchFunc(open, src.lines[0].at, func(o *source, at int64) int { return cmp.Compare(at, o.lines[0].at) })
			open = slices.Insert(open, i, src)
		}
	}
	return nil
}

// tail sends the last lines of the sources. It reads the newest files first, and skips files that are too old
// to contribute.
func (s *search) tail(sources []*source) error {
	slices.SortFunc(sources, func(a, b *source) int { return cmp.Compare(b.last, a.last) })
	n := s.query.GetTail()
	tail := logquery.NewTail(n)
	for _, src := range sources {
		if !tail.Wants(time.Unix(0, src.last)) {
			src.offset = src.end()
			continue
		}
		for {
			more, err := s.advance(src)
			if err != nil {
				return err
			}
			if !more {
				break
			}
			// Only a block's last lines can be among the file's last.
			for src.lines = src.lines[max(0, len(src.lines)-int(n)):]; len(src.lines) > 0; {
				tail.Add(src.take())
			}
		}
	}
	lines, warnings := tail.Lines()
	s.response.Warnings = append(s.response.Warnings, warnings...)
	for _, l := range lines {
		if err := s.add(l); err != nil {
			return err
		}
	}
	return nil
}
