package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/userfile"
)

// maxGitFileSize keeps a source's Secret and ConfigMap below their limit of 1 MiB.
const maxGitFileSize = 512 << 10

// gitFileFlags are the flags of `muster git add` that name one file. secret is the key in the source's Secret, if any.
var gitFileFlags = []struct{ name, secret, help string }{
	{"token-file", settings.Token, "`FILE` with the token or password for HTTPS"},
	{"ssh-key-file", settings.SSHKey, "`FILE` with a private SSH key to use in place of a generated deploy key"},
	{"proxy-file", settings.Proxy, "`FILE` with the URL of a proxy that needs a password"},
	{"age-key-file", settings.AgeKey, "`FILE` with the age keys that decrypt the repository's SOPS files, in place of the source's age keys"},
	{"ca-file", "", "PEM `FILE` with additional CA certificates for HTTPS"},
	{"known-hosts-file", "", "known_hosts `FILE` with the SSH host keys to pin"},
}

func (f *gitAddFlags) addCredentials(c *cobra.Command) {
	flags := c.Flags()
	for _, file := range gitFileFlags {
		flags.String(file.name, "", file.help+", or - for standard input")
		_ = c.RegisterFlagCompletionFunc(file.name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)) // The flag exists.
	}
	flags.StringArrayVar(&f.envFiles, "env-file", nil, "local `[DIRECTORY=]FILE` with variables for all Compose targets, or for the target in "+
		"the repository's DIRECTORY; it is stored in a Secret, - reads standard input, and an empty FILE removes it (repeatable)")
	_ = c.RegisterFlagCompletionFunc("env-file", cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault)) // The flag exists.
	flags.BoolVar(&f.options.NewAgeKey, "new-age-key", false, "generate an age key for SOPS files, print its recipient, and keep the source's other age keys")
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
	shared, byDirectory := f.envFilePaths()
	for _, file := range slices.AppendSeq(shared, maps.Values(byDirectory)) {
		if file == "-" {
			fromStdin = append(fromStdin, "--env-file")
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
		content, err := readGitFile(c, valueOf(c, file.name), "--"+file.name+" ''")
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
	f.options.Secrets = secrets
	f.given.CA = public["ca-file"]
	f.given.KnownHosts = public["known-hosts-file"]
	return errors.Join(f.readEnvFiles(c), gitsource.ValidateAgeKey(secrets[settings.AgeKey]), gitsource.ValidateCA(f.given.CA))
}

// envFilePaths splits the values of --env-file. The last value for a directory wins, and shared has at most one path.
func (f *gitAddFlags) envFilePaths() (shared []string, byDirectory map[string]string) {
	byDirectory = map[string]string{}
	for _, value := range f.envFiles {
		directory, file, hasDirectory := strings.Cut(value, "=")
		_, err := os.Stat(value)
		if !hasDirectory || directory == "" || err == nil {
			shared = []string{value}
			continue
		}
		byDirectory[path.Clean(repositoryPaths([]string{directory})[0])] = file
	}
	return shared, byDirectory
}

func (f *gitAddFlags) readEnvFiles(c *cobra.Command) (err error) {
	shared, byDirectory := f.envFilePaths()
	for _, file := range shared {
		f.options.Secrets[settings.EnvFile], err = readGitFile(c, file, "--env-file ''")
		if err != nil {
			return fmt.Errorf("--env-file: %w", err)
		}
	}
	f.options.TargetEnvFiles = map[string][]byte{}
	for _, directory := range slices.Sorted(maps.Keys(byDirectory)) {
		f.options.TargetEnvFiles[directory], err = readGitFile(c, byDirectory[directory], "--env-file "+directory+"=")
		if err != nil {
			return fmt.Errorf("--env-file for directory %s: %w", directory, err)
		}
	}
	return errors.Join(gitsource.ValidateEnvFile(f.options.Secrets[settings.EnvFile]), gitsource.ValidateTargetEnvFiles(f.options.TargetEnvFiles))
}

// readGitFile returns nil for an empty path, as in the arguments reset. Its errors omit the path, which may be a
// mistakenly pasted credential.
func readGitFile(c *cobra.Command, path, reset string) ([]byte, error) {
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
	if recoverykey.In(raw) {
		return nil, errors.New("the file has a cluster's recovery key, which opens every backup: for SOPS, use another age key, or --new-age-key")
	}
	content, err := userfile.Decode(raw, path)
	if err == nil && len(bytes.TrimSpace(content)) == 0 {
		return nil, fmt.Errorf("the file is empty: to reset the setting, use %s", reset)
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
