package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	sumsName    = "SHA256SUMS"
	maxSumsSize = 1 << 20
)

// Source is a file or URL for Open.
type Source struct{ Location, Checksum string }

// IsURL reports whether a location is downloaded.
func IsURL(location string) bool {
	return strings.HasPrefix(location, "https://") || strings.HasPrefix(location, "http://")
}

// Find returns the files for a source. For the directory of a release, those are its files for the architectures.
// A file without a checksum gets the checksum in the SHA256SUMS of its directory, if there is one.
func Find(ctx context.Context, source Source, architectures []string) ([]Source, error) {
	if IsURL(source.Location) {
		return findRemote(ctx, source, architectures)
	}
	info, err := os.Stat(source.Location)
	if err != nil {
		return nil, err
	}
	dir := source.Location
	if !info.IsDir() {
		dir = filepath.Dir(dir)
	}
	content, err := os.ReadFile(filepath.Join(dir, sumsName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	sums := parseSums(content)
	if !info.IsDir() {
		return []Source{{source.Location, cmp.Or(source.Checksum, sums[info.Name()])}}, nil
	}
	if source.Checksum != "" {
		return nil, errors.New("--sha256 applies to a file, not to a directory")
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	present := map[string]string{}
	for _, entry := range entries {
		if !entry.IsDir() {
			present[entry.Name()] = sums[entry.Name()]
		}
	}
	return choose(present, architectures, func(name string) string { return filepath.Join(dir, name) })
}

func findRemote(ctx context.Context, source Source, architectures []string) ([]Source, error) {
	if source.Checksum != "" {
		return []Source{source}, nil
	}
	at, err := url.Parse(source.Location)
	if err != nil {
		return nil, err
	}
	if at.Scheme == "http" && at.Hostname() != "localhost" && !net.ParseIP(at.Hostname()).IsLoopback() {
		return nil, errors.New("a download without HTTPS needs a checksum: give the URL of the release's .tar.gz, and set --sha256 to its value in SHA256SUMS")
	}
	dir, name := at, path.Base(at.Path)
	isFile := name == "muster" || strings.HasSuffix(name, ".tar.gz") || strings.HasSuffix(name, ".deb")
	isFile = isFile && !strings.HasSuffix(at.Path, "/")
	if isFile {
		dir = at.JoinPath("..")
	}
	sums, err := getSums(ctx, dir.JoinPath(sumsName).String())
	if err != nil {
		return nil, fmt.Errorf("get %s: %w: give the URL of a release's directory, or that of a file with --sha256", sumsName, err)
	}
	if isFile {
		return []Source{{source.Location, sums[name]}}, nil
	}
	return choose(sums, architectures, func(name string) string { return dir.JoinPath(name).String() })
}

func getSums(ctx context.Context, location string) (map[string]string, error) {
	body, err := get(ctx, http.DefaultTransport, location)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	content, err := io.ReadAll(io.LimitReader(body, maxSumsSize))
	return parseSums(content), err
}

// parseSums returns the checksums by file name.
func parseSums(content []byte) map[string]string {
	sums := map[string]string{}
	for line := range strings.Lines(string(content)) {
		if fields := strings.Fields(line); len(fields) == 2 {
			sums[strings.TrimPrefix(strings.TrimPrefix(fields[1], "*"), "./")] = fields[0]
		}
	}
	return sums
}

// releaseFile matches the archives and packages that Open reads, with the version and the architecture.
var releaseFile = regexp.MustCompile(`^muster_([\w.+~-]+?)_(?:linux_(\w+)\.tar\.gz|(\w+)\.deb)$`)

// choose selects one of a directory's files for each architecture. It prefers the archive to the package.
func choose(sums map[string]string, architectures []string, locate func(name string) string) ([]Source, error) {
	byArchitecture, versions := map[string]string{}, map[string]bool{}
	for name := range sums {
		parts := releaseFile.FindStringSubmatch(name)
		if parts == nil {
			continue
		}
		versions[strings.ReplaceAll(parts[1], "~", "-")] = true
		if architecture := parts[2] + parts[3]; parts[2] != "" || byArchitecture[architecture] == "" {
			byArchitecture[architecture] = name
		}
	}
	if sum, hasBinary := sums["muster"]; hasBinary && len(versions) == 0 {
		return []Source{{locate("muster"), sum}}, nil
	}
	if len(versions) > 1 {
		return nil, fmt.Errorf("the directory has several versions (%s): list the files of one", strings.Join(slices.Sorted(maps.Keys(versions)), ", "))
	}
	var sources []Source
	for _, architecture := range architectures {
		if name := byArchitecture[architecture]; name != "" {
			sources = append(sources, Source{locate(name), sums[name]})
		}
	}
	if len(sources) == 0 {
		return nil, fmt.Errorf("the directory has no .tar.gz or .deb of Muster for Linux on %s", strings.Join(architectures, " or "))
	}
	return sources, nil
}
