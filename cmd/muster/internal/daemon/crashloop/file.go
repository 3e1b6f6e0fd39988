package crashloop

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/musterhq/muster/internal/linux/durable"
)

// fileName is the file in the data directory. Its first line is a record, and the Go runtime appends its crash output.
const fileName = "crashes"

// maxCause limits the description of a crash, in characters.
const maxCause = 300

// record is what one process leaves for the next.
type record struct {
	State
	// Machine is the last observation of a running process, and zero after a clean stop.
	Machine machine `json:"machine,omitzero"`
}

// read returns the record and the crash output. A missing or damaged file counts as no crashes.
func read(dataDir string) (r record, output string) {
	content, _ := os.ReadFile(filepath.Join(dataDir, fileName))
	first, output, _ := strings.Cut(string(content), "\n")
	if err := json.Unmarshal([]byte(first), &r); err != nil {
		return record{}, ""
	}
	return r, output
}

// write replaces the file, and directs the crash output to it. The file need not survive a power loss.
func write(dataDir string, r record) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	path := filepath.Join(dataDir, fileName)
	if err := durable.ReplaceFileNoSync(path, append(line, '\n'), 0o600); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer file.Close() // The runtime keeps a duplicate.
	return debug.SetCrashOutput(file, debug.CrashOptions{})
}

// causeIn describes the crash in the Go runtime's output. It returns "" if there is none, or if an operator
// requested the stack dump.
func causeIn(output string) string {
	first, _, _ := strings.Cut(strings.TrimSpace(output), "\n")
	switch {
	case first == "", strings.HasPrefix(first, "SIGQUIT"), strings.HasPrefix(first, "SIGABRT"):
		return ""
	case strings.HasPrefix(first, "panic"), strings.HasPrefix(first, "SIG"):
		return fmt.Sprintf("%.*s", maxCause, first)
	}
	// The runtime prints the message of a fatal error only to standard error.
	return `fatal error of the Go runtime; search the log for "fatal error"`
}
