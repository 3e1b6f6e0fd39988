package host

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/userfile"
)

// usedTokenComment replaces a join token. With the hash, install.sh recognizes a repeated command.
const usedTokenComment = "# The join token was removed after the join (sha256 %.8x)."

// forgetTokenBefore returns a function that removes the used join token from a member's configuration file, and then calls ready.
func forgetTokenBefore(ready func(), c *cobra.Command, logger *slog.Logger, dataDirs ...string) func() {
	path, _ := c.Flags().GetString(configFlag)
	if path == "" {
		return ready
	}
	var removing sync.Mutex
	return func() {
		removing.Lock()
		err := forgetToken(path, dataDirs...)
		removing.Unlock()
		// The unit of muster-server has a read-only /etc, and runs forget-token.
		if err != nil && !errors.Is(err, syscall.EROFS) {
			logger.Warn("removing the used join token failed: delete the join line from the file", "file", path, "error", err)
		}
		ready()
	}
}

func newForgetToken() *cobra.Command {
	var dataDir string
	c := &cobra.Command{
		Use:    "forget-token",
		Short:  "Remove the join token from the configuration file of a server that has joined",
		Hidden: true,
		Args:   cmdline.NoArgs,
		RunE:   func(*cobra.Command, []string) error { return forgetToken(serviceConfig, dataDir) },
	}
	c.Flags().StringVar(&dataDir, "data-dir", filepath.Join(datadir.Default, "server"), "`DIR` in which the server stores its data")
	inheritFromService(c, serviceConfig, "data-dir")
	return c
}

// forgetToken removes all join tokens from a configuration file, if each data directory belongs to the cluster of the last one.
func forgetToken(path string, dataDirs ...string) error {
	entries, err := readConfig(path)
	tokens := slices.DeleteFunc(slices.Clone(entries), func(e configEntry) bool { return e.name != "join" })
	if err != nil || len(tokens) == 0 {
		return err
	}
	token := tokens[len(tokens)-1].value.Value
	if slices.ContainsFunc(dataDirs, func(dir string) bool { return !join.HasJoined(dir, token) }) {
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	isPlain := utf8.Valid(text) && !bytes.Contains(text, []byte{0}) && bytes.Count(text, []byte("\n")) == bytes.Count(userfile.Text(text), []byte("\n"))
	if !isPlain {
		text = userfile.Text(text)
	}
	lines := strings.SplitAfter(string(text), "\n")
	for i, e := range entries {
		if e.name != "join" {
			continue
		}
		end := len(lines) + 1
		if i+1 < len(entries) {
			end = entries[i+1].line
		}
		if end == e.line || !strings.Contains(strings.SplitN(lines[e.line-1], ":", 2)[0], "join") || strings.Contains(lines[e.line-1], "{") {
			return fmt.Errorf("%s: the token shares its line with other settings", e.at)
		}
		blankToken(lines[e.line-1:end-1], e.value.Value)
	}
	return durable.RewriteFile(path, []byte(strings.Join(lines, "")), 0o600)
}

// blankToken replaces the lines of a join key. Its value may continue on indented lines.
func blankToken(lines []string, token string) {
	ending := lines[0][len(strings.TrimRight(lines[0], "\r\n")):]
	lines[0] = fmt.Sprintf(usedTokenComment, sha256.Sum256([]byte(token))) + ending
	for i, line := range lines[1:] {
		content := strings.TrimSpace(line)
		isValue := content != "" && content[0] != '#' && !strings.HasPrefix(line, content)
		if isValue {
			lines[i+1] = ""
		}
	}
}
