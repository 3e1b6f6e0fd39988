package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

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
	if !cmdline.IsTerminal(c.InOrStdin()) {
		return "", errors.New("sudo needs a password, but there is no terminal: use --sudo-password-file, or log in as root")
	}
	return cmdline.ReadSecret(c, "sudo password for "+destination+": ")
}
