// Package standby replaces the idle upgrader with a process that only waits. That process runs from package reexec,
// so this package must import little.
package standby

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// Command is the hidden subcommand.
const Command = "upgrade-standby"

// Silence is how long the process waits for a heartbeat.
const Silence = 30 * time.Second

// Enter executes program, which waits for the end of the heartbeats on a non-blocking socket and then runs this
// process's command line again. Enter only returns after a failure.
func Enter(program string, socket uintptr) error {
	if err := syscall.Dup3(int(socket), syscall.Stdin, 0); err != nil {
		return err
	}
	return syscall.Exec(program, append([]string{program, Command}, os.Args[1:]...), os.Environ())
}

// Main is the hidden subcommand.
func Main(args []string) error {
	if len(args) == 0 {
		return errors.New("this command is for the upgrader")
	}
	Wait(os.Stdin)
	_ = syscall.Shutdown(syscall.Stdin, syscall.SHUT_RDWR) // The peer may have closed the socket.
	return syscall.Exec(os.Args[0], append([]string{os.Args[0]}, args...), os.Environ())
}

// Heartbeats is a stream on which each byte is a heartbeat.
type Heartbeats interface {
	Read([]byte) (int, error)
	SetReadDeadline(time.Time) error
}

// Wait returns when the stream ends, fails or is silent.
func Wait(stream Heartbeats) {
	for beat := make([]byte, 1); stream.SetReadDeadline(time.Now().Add(Silence)) == nil; {
		if _, err := stream.Read(beat); err != nil {
			return
		}
	}
}
