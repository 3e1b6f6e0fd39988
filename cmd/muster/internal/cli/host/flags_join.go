package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// joinFileTimeout is how long to wait for the token file to appear.
	joinFileTimeout      = 5 * time.Minute
	joinFilePollInterval = 200 * time.Millisecond
)

// joinFlags supply a join token, either on the command line, where every local user can read it, or in a file.
type joinFlags struct{ token, file string }

func (f *joinFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.token, "join", "", "join `TOKEN` from muster token create; only needed for the first start")
	c.Flags().StringVar(&f.file, "join-file", "", "`FILE` that contains the join token, waited for if it does not exist yet; only needed for the first start")
}

// read returns the token, or "" if neither flag is set. It rejects an empty token (`--join "$TOKEN"` with an
// unset variable), because a server without a token would create a new cluster.
func (f *joinFlags) read(c *cobra.Command, logger *slog.Logger, dataDir string) (string, error) {
	inFile, inLine := c.Flags().Changed("join-file"), c.Flags().Changed("join")
	switch {
	case inFile && inLine:
		return "", cmdline.UsageError(badflag.Errorf("join", "--join and --join-file cannot be combined"))
	case inLine && strings.TrimSpace(f.token) == "":
		return "", cmdline.UsageError(badflag.Errorf("join", "--join: the token is empty"))
	case !inFile:
		return f.token, nil
	}
	return f.wait(c.Context(), logger, dataDir)
}

// wait reads the token file once it exists. A component that starts together with the first server runs before
// any token is created. A machine that has already joined does not wait.
func (f *joinFlags) wait(ctx context.Context, logger *slog.Logger, dataDir string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, joinFileTimeout)
	defer cancel()
	for reported := false; ; reported = true {
		content, err := os.ReadFile(f.file)
		if err == nil && strings.TrimSpace(string(content)) == "" {
			err = fmt.Errorf("%s is empty", f.file)
		}
		if err == nil {
			return string(content), nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", badflag.Errorf("join-file", "--join-file: %w", err)
		}
		if member, err := join.IsMember(dataDir); member || err != nil {
			return "", err
		}
		if _, missing := os.Stat(filepath.Dir(f.file)); missing != nil || ctx.Err() != nil {
			return "", badflag.Errorf("join-file", "--join-file: %w: create the file with `muster token create --out-dir DIR`", err)
		}
		if !reported {
			logger.Info("waiting for the join token file", "file", f.file)
		}
		wait.Sleep(ctx, joinFilePollInterval)
	}
}
