package machine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ReleaseURL is where this build's release is published. `make release URL=...` sets it through the linker.
var ReleaseURL string

const (
	scriptName      = "install.sh"
	sumsName        = "SHA256SUMS"
	maxFileSize     = 512 << 20
	downloadTimeout = 30 * time.Minute
)

// release reads the files of a release from a directory or a URL, each once.
type release struct {
	location string
	sums     map[string]string
	files    map[string][]byte
}

func openRelease(ctx context.Context, location string) (*release, error) {
	if location == "" {
		return nil, errors.New("this build of Muster has no published release to download: in a checkout, run " +
			"`make machine ARGS='init USER@HOST'` (or add), which builds the packages; or give release files with --from DIR or --from URL")
	}
	r := &release{location: location, sums: map[string]string{}, files: map[string][]byte{}}
	if err := r.load(ctx, sumsName); err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(r.files[sumsName])) {
		sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		r.sums[name] = sum
	}
	return r, r.load(ctx, scriptName)
}

// load reads a file into r.files, and verifies it if SHA256SUMS lists it.
func (r *release) load(ctx context.Context, name string) error {
	if r.files[name] != nil {
		return nil
	}
	content, err := r.read(ctx, name)
	if err != nil {
		return fmt.Errorf("read the release: %w: --from must have the files that `make package` writes", err)
	}
	want, listed := r.sums[name]
	if listed && fmt.Sprintf("%x", sha256.Sum256(content)) != want {
		return fmt.Errorf("%s does not match its checksum in %s: download or build the release again", name, sumsName)
	}
	r.files[name] = content
	return nil
}

func (r *release) read(ctx context.Context, name string) ([]byte, error) {
	base, err := url.Parse(r.location)
	if err != nil || (base.Scheme != "http" && base.Scheme != "https") {
		return os.ReadFile(filepath.Join(r.location, name))
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base.JoinPath(name).String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Client{Timeout: downloadTimeout}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("get %s: HTTP status %d", request.URL.Redacted(), response.StatusCode)
	}
	return io.ReadAll(http.MaxBytesReader(nil, response.Body, maxFileSize))
}

// find returns the package that matches the pattern which install.sh has chosen on a machine.
func (r *release) find(f facts) (name, version string, err error) {
	format := regexp.MustCompile(`^muster[_-]([\w.+~-]+?)(?:_[a-z0-9]+\.deb|-1\.\w+\.rpm)$`)
	for _, name := range slices.Sorted(maps.Keys(r.sums)) {
		fits, _ := regexp.MatchString("^(?:"+f.pattern+")$", name) // An invalid pattern matches nothing.
		parts := format.FindStringSubmatch(name)
		if fits && parts != nil {
			return name, "v" + strings.ReplaceAll(parts[1], "~", "-"), nil
		}
	}
	return "", "", fmt.Errorf("the release has no package for this machine (%s): build one with `make package ARCH=%[1]s`", f.architecture)
}

// readCheckout returns the install script and the version of the checkout in the current directory.
func readCheckout(ctx context.Context) (script []byte, version string, err error) {
	script, err = os.ReadFile(filepath.Join("deploy", "package", scriptName))
	if err != nil {
		return nil, "", fmt.Errorf("--build: %w: run the command in a checkout of Muster", err)
	}
	version = os.Getenv("VERSION") // as in the Makefile
	if version != "" {
		return script, version, nil
	}
	out, err := exec.CommandContext(ctx, "scripts/version").Output()
	if err != nil {
		return nil, "", fmt.Errorf("--build: run scripts/version: %w", err)
	}
	return script, strings.TrimSpace(string(out)), nil
}

// buildRelease builds the packages for the machines' architectures.
func buildRelease(ctx context.Context, machines []*machine, out io.Writer) (*release, error) {
	const dir = "build/packages"
	var architectures []string
	for _, m := range machines {
		if !slices.Contains(architectures, m.architecture) {
			architectures = append(architectures, m.architecture)
		}
	}
	command := exec.CommandContext(ctx, "make", "package", "OUT="+dir, "ARCH="+strings.Join(architectures, " "))
	command.Stdout = out
	command.Stderr = out
	command.WaitDelay = time.Second
	if err := command.Run(); err != nil {
		return nil, fmt.Errorf("run make package: %w", err)
	}
	return openRelease(ctx, dir)
}
