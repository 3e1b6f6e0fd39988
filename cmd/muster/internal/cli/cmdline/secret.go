package cmdline

import (
	"errors"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// ReadSecret prints a prompt, and reads a line from the terminal without echoing it.
func ReadSecret(c *cobra.Command, prompt string) (string, error) {
	in, isFile := c.InOrStdin().(*os.File)
	if !isFile {
		return "", errors.New("standard input is not a terminal")
	}
	state, err := term.GetState(int(in.Fd()))
	if err != nil {
		return "", err
	}
	c.Root().PrintErr(prompt)
	defer c.Root().PrintErrln()
	var secret []byte
	done := make(chan error, 1)
	go func() { // Ctrl-C does not end the read.
		typed, err := term.ReadPassword(int(in.Fd()))
		secret = typed
		done <- err
	}()
	select {
	case err := <-done:
		return string(secret), err
	case <-c.Context().Done():
		return "", errors.Join(c.Context().Err(), term.Restore(int(in.Fd()), state))
	}
}
