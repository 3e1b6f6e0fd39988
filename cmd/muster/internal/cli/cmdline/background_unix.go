//go:build unix

package cmdline

import (
	"os"

	"golang.org/x/sys/unix"
)

// inBackground reports whether reading from a terminal would stop the process, as it does under `timeout` or after `&`.
func inBackground(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	foreground, err := unix.IoctlGetInt(int(file.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground != 0 && foreground != unix.Getpgrp()
}
