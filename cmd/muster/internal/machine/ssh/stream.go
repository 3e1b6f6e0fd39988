package ssh

import (
	"context"
	"strings"

	"github.com/musterhq/muster/internal/text/printable"
)

// Stream runs a script that only reads, and shows each line of its output in full. Unlike with Run, the script loses
// its output when the connection ends, so a script that follows a log ends too.
func (s *Session) Stream(ctx context.Context, script string, show func(string)) error {
	request := block("{ messages=$( (", script, ") </dev/null 2>&1 >&3); } 3>&1", s.report("$?"))
	succeeded, err := s.exchange(ctx, request, func(line string) {
		if line != "" {
			show(printable.Escape(strings.ReplaceAll(line, "\t", " ")))
		}
	})
	if err != nil || succeeded {
		return err
	}
	return s.Do(ctx, `printf %s "$messages"; false`)
}
