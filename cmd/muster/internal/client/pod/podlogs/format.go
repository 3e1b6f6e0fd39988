package podlogs

import (
	"bufio"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// Format selects how lines are printed.
type Format struct {
	// JSON prints one object for each line. The other fields apply only to text.
	JSON                      bool
	Timestamps, Prefix, Color bool
	// NoHints omits the explanation of an empty result, which names the flags of `muster logs`.
	NoHints bool
	// Labeler may be nil.
	Labeler Labeler
}

// Labeler returns the text that begins a line, or false to omit the line. Print calls it for each line in order.
type Labeler interface {
	Label(*logsv1.Line) (string, bool)
}

// jsonLine is a line in JSON.
type jsonLine struct {
	Time      time.Time `json:"time"`
	Pod       string    `json:"pod"`
	PodUID    string    `json:"podUID"`
	Container string    `json:"container"`
	Restart   int32     `json:"restart"`
	Node      string    `json:"node"`
	Stream    string    `json:"stream"`
	Text      string    `json:"text"`
}

// colorCode matches the escape sequences with which programs color their output.
var colorCode = regexp.MustCompile("\x1b\\[[0-9;]*m")

// write leaves errors to out, which returns them when it is flushed.
func (f Format) write(out *bufio.Writer, l *logsv1.Line) {
	if f.JSON {
		writeJSON(out, l)
		return
	}
	if f.Labeler != nil {
		label, wanted := f.Labeler.Label(l)
		if !wanted {
			return
		}
		_, _ = out.WriteString(escape(label))
	}
	if f.Timestamps {
		_, _ = out.WriteString(l.GetTime().AsTime().Local().Format("2006-01-02T15:04:05.000000Z07:00 "))
	}
	if prefix := escape("[" + l.GetPod() + "/" + l.GetContainer() + "]"); f.Prefix && f.Color {
		const firstColor, colors = 31, 6 // red to cyan
		_, _ = fmt.Fprintf(out, "\x1b[%dm%s\x1b[0m ", firstColor+crc32.ChecksumIEEE([]byte(l.GetPod()))%colors, prefix)
	} else if f.Prefix {
		_, _ = out.WriteString(prefix + " ")
	}
	text := strings.TrimSuffix(string(l.GetText()), "\r") // from a container with a terminal
	_, _ = out.WriteString(escape(colorCode.ReplaceAllString(text, "")) + "\n")
}

func writeJSON(out *bufio.Writer, l *logsv1.Line) {
	line := jsonLine{l.GetTime().AsTime(), l.GetPod(), l.GetPodUid(), l.GetContainer(), l.GetRestart(), l.GetNode(), "stdout", string(l.GetText())}
	if l.GetStderr() {
		line.Stream = "stderr"
	}
	encoded, _ := json.Marshal(line) // It fails only for a year after 9999.
	for _, r := range string(encoded) {
		if isControl(r) { // JSON escapes only the ASCII controls.
			_, _ = fmt.Fprintf(out, `\u%04x`, r)
		} else {
			_, _ = out.WriteRune(r)
		}
	}
	_ = out.WriteByte('\n')
}

// isControl reports whether a character can control a terminal or reorder the text around it.
func isControl(r rune) bool {
	return (r != '\t' && unicode.IsControl(r)) || (r >= utf8.RuneSelf && unicode.Is(unicode.Bidi_Control, r))
}

// escape replaces control characters and invalid UTF-8 with Go's escape sequences.
func escape(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, isControl) {
		return text
	}
	var out strings.Builder
	for text != "" {
		r, n := utf8.DecodeRuneInString(text)
		if isControl(r) || (r == utf8.RuneError && n == 1) {
			out.WriteString(strings.Trim(strconv.QuoteToASCII(text[:n]), `"`))
		} else {
			out.WriteString(text[:n])
		}
		text = text[n:]
	}
	return out.String()
}
