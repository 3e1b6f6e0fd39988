package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/userfile"
)

// maxGitFileSize keeps a source's Secret and ConfigMap below their limit of 1 MiB.
const maxGitFileSize = 512 << 10

// gitFileFlags are the flags of `muster git add` that name files. secret is the key in the source's Secret, if any.
var gitFileFlags = []struct{ name, secret, help string }{
	{"token-file", settings.Token, "`FILE` with the token or password for HTTPS"},
	{"ssh-key-file", settings.SSHKey, "`FILE` with a private SSH key to use in place of a generated deploy key"},
	{"proxy-file", settings.Proxy, "`FILE` with the URL of a proxy that needs a password"},
	{"env-file", settings.EnvFile, "local `FILE` with variables for Compose targets, which is stored in a Secret"},
	{"ca-file", "", "PEM `FILE` with additional CA certificates for HTTPS"},
	{"known-hosts-file", "", "known_hosts `FILE` with the SSH host keys to pin"},
}

func (f *gitAddFlags) addCredentials(c *cobra.Command) {
	flags := c.Flags()
	for _, file := range gitFileFlags {
		flags.String(file.name, "", file.help+", or - for standard input")
		_ = c.RegisterFlagCompletionFunc(file.name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)) // The flag exists.
	}
	flags.String("username", "", "user `NAME` for HTTPS (default: the URL's user, then git)")
	flags.String("proxy", "", "`URL` of a proxy for HTTPS, without a password")
	flags.BoolVar(&f.options.NewKey, "new-key", false, "generate a new SSH deploy key, and discard the old key")
	flags.StringSliceVar(&f.options.Fingerprints, "host-key", nil, "pin the SSH host key with this SHA256:… `FINGERPRINT` without a prompt (repeatable)")
	flags.BoolVar(&f.options.Rescan, "rescan", false, "read and confirm the server's SSH host keys again, after they have changed")
}

func (f *gitAddFlags) checkCredentials(c *cobra.Command) error {
	for _, pair := range [][2]string{
		{"proxy", "proxy-file"},
		{"new-key", "ssh-key-file"},
		{"host-key", "known-hosts-file"},
		{"rescan", "known-hosts-file"},
	} {
		if c.Flags().Changed(pair[0]) && c.Flags().Changed(pair[1]) {
			return fmt.Errorf("--%s cannot be combined with --%s", pair[0], pair[1])
		}
	}
	if strings.Contains(valueOf(c, "proxy"), "@") {
		return errors.New("--proxy contains credentials, and other users can see arguments: put the URL into a file, and use --proxy-file")
	}
	if c.Flags().Changed("host-key") && len(f.options.Fingerprints) == 0 {
		return errors.New("--host-key is empty")
	}
	if err := gitsource.ValidateFingerprints(f.options.Fingerprints); err != nil {
		return err
	}
	var fromStdin []string
	for _, file := range gitFileFlags {
		if valueOf(c, file.name) == "-" {
			fromStdin = append(fromStdin, "--"+file.name)
		}
	}
	if len(fromStdin) > 1 {
		return fmt.Errorf("only one of %s can read standard input", strings.Join(fromStdin, " and "))
	}
	return nil
}

// readCredentials puts the files' content into the options.
func (f *gitAddFlags) readCredentials(c *cobra.Command) error {
	secrets := map[string][]byte{}
	public := map[string]string{}
	for _, file := range gitFileFlags {
		if !c.Flags().Changed(file.name) {
			continue
		}
		content, err := readGitFile(c, file.name)
		if err != nil {
			return fmt.Errorf("--%s: %w", file.name, err)
		}
		switch file.secret {
		case "":
			public[file.name] = string(content)
		case settings.Token, settings.Proxy:
			secrets[file.secret] = bytes.TrimSpace(content)
		default:
			secrets[file.secret] = content
		}
	}
	for flag, key := range map[string]string{"username": settings.Username, "proxy": settings.Proxy} {
		if c.Flags().Changed(flag) {
			secrets[key] = []byte(valueOf(c, flag))
		}
	}
	if err := gitsource.ValidateEnvFile(secrets[settings.EnvFile]); err != nil {
		return err
	}
	f.options.Secrets = secrets
	f.given.CA = public["ca-file"]
	f.given.KnownHosts = public["known-hosts-file"]
	return gitsource.ValidateCA(f.given.CA)
}

// readGitFile returns nil for an empty flag. Its errors omit the path, which may be a mistakenly pasted credential.
func readGitFile(c *cobra.Command, flag string) ([]byte, error) {
	path := valueOf(c, flag)
	if path == "" {
		return nil, nil
	}
	raw, err := readLimited(c, path, maxGitFileSize+1)
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("%w: give the path of a file on this machine, or - for standard input", failure.Err)
	}
	if err != nil {
		return nil, err
	}
	if len(raw) > maxGitFileSize {
		return nil, fmt.Errorf("the file is larger than %d KiB", maxGitFileSize>>10)
	}
	content, err := userfile.Decode(raw, path)
	if err == nil && len(bytes.TrimSpace(content)) == 0 {
		return nil, fmt.Errorf("the file is empty: to reset the setting, use --%s ''", flag)
	}
	return content, err
}

func readLimited(c *cobra.Command, path string, limit int64) ([]byte, error) {
	if path == "-" {
		return io.ReadAll(io.LimitReader(cmdline.Stdin(c), limit))
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, limit))
}
