package cmdline

import (
	"os"

	"golang.org/x/term"
)

// IsTerminal reports whether a command's input or output stream is a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// CanRedraw reports whether a stream is a terminal that interprets escape sequences.
func CanRedraw(stream any) bool { return IsTerminal(stream) && os.Getenv("TERM") != "dumb" }

// TerminalWidth returns the number of columns, or 0 for a serial console or a stream that is not a terminal.
func TerminalWidth(stream any) int {
	file, ok := stream.(*os.File)
	if !ok {
		return 0
	}
	width, _, _ := term.GetSize(int(file.Fd()))
	return max(width, 0)
}
