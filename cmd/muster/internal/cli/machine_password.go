package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/userfile"
)

// sudoPassword returns the source of sudo's passwords: a file, standard input or the terminal.
func sudoPassword(c *cobra.Command, file string) (source func(destination string) (string, error), err error) {
	var content []byte
	switch {
	case file == "" || (file == "-" && cmdline.IsTerminal(c.InOrStdin())):
		return func(destination string) (string, error) { return promptSudoPassword(c, destination) }, nil
	case file == "-":
		content, err = io.ReadAll(io.LimitReader(cmdline.Stdin(c), tokenLimit))
	default:
		content, err = os.ReadFile(file)
	}
	if err != nil {
		return nil, fmt.Errorf("--sudo-password-file: %w", err)
	}
	line, _, _ := strings.Cut(string(userfile.Text(content)), "\n")
	return func(string) (string, error) { return strings.TrimSuffix(line, "\r"), nil }, nil
}

// promptSudoPassword asks for each machine, so that no machine learns another's password.
func promptSudoPassword(c *cobra.Command, destination string) (string, error) {
	in, isFile := c.InOrStdin().(*os.File)
	if !isFile || !cmdline.IsTerminal(in) {
		return "", errors.New("sudo needs a password, but there is no terminal: use --sudo-password-file, or log in as root")
	}
	state, err := term.GetState(int(in.Fd()))
	if err != nil {
		return "", err
	}
	c.Root().PrintErrf("sudo password for %s: ", destination)
	defer c.Root().PrintErrln()
	var password []byte
	done := make(chan error, 1)
	go func() { // Ctrl-C does not end the read.
		typed, err := term.ReadPassword(int(in.Fd()))
		password = typed
		done <- err
	}()
	select {
	case err := <-done:
		return string(password), err
	case <-c.Context().Done():
		return "", errors.Join(c.Context().Err(), term.Restore(int(in.Fd()), state))
	}
}
