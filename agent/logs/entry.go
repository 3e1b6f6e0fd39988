package logs

import (
	"bytes"
	"time"
)

// Entry is one line of the CRI format. Its slices point into the parsed line.
type Entry struct {
	// Stamp is Time as it was written.
	Stamp  []byte
	Time   time.Time
	Stderr bool
	// Partial is true if the stream's next entry continues Text.
	Partial bool
	Text    []byte
}

// Parse parses a line, with or without its newline. It reports false for a malformed line.
func Parse(line []byte) (Entry, bool) {
	space := []byte(" ")
	stamp, rest, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), space)
	stream, rest, _ := bytes.Cut(rest, space)
	tags, text, _ := bytes.Cut(rest, space)
	if len(tags) == 0 {
		return Entry{}, false
	}
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	return Entry{Stamp: stamp, Time: at, Stderr: string(stream) == "stderr", Partial: tags[0] == 'P', Text: text}, err == nil
}
