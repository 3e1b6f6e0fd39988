// Package release distributes an upgrade's binary: from a file or URL to the built-in registry, and from
// there to each machine.
package release

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/internal/transport/minrate"
)

// maxSize limits a download and a binary, at about ten times the current size.
const maxSize = 1 << 30

var architectures = map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}

// Program is a binary in an unlinked temporary file.
type Program struct {
	order.Binary
	Arch string
	file *os.File
}

// Close frees the file's disk space.
func (p *Program) Close() error { return p.file.Close() }

// Open reads a binary, a release archive (.tar.gz) or a Debian package from a file or URL. checksum applies to the source
// before unpacking, as in SHA256SUMS, and is optional for a file.
func Open(ctx context.Context, source, checksum string) (*Program, error) {
	in, err := openSource(ctx, source, checksum)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	file, err := os.CreateTemp("", "muster-upgrade-*")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name()) // at worst a temporary file remains
	p := &Program{file: file}
	if err := p.read(in, checksum); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

func openSource(ctx context.Context, source, checksum string) (io.ReadCloser, error) {
	if !IsURL(source) {
		return os.Open(source)
	}
	if checksum == "" {
		return nil, errors.New("a download needs a checksum: set --sha256 to the value in the release's SHA256SUMS")
	}
	return get(ctx, http.DefaultTransport, source)
}

// get gives up on a server that stalls.
func get(ctx context.Context, transport http.RoundTripper, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Transport: &minrate.Transport{Next: transport, Wait: 30 * time.Second, Bytes: 64 << 10}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return nil, fmt.Errorf("%s responded with %s", request.URL.Host, response.Status)
	}
	return response.Body, nil
}

func (p *Program) read(in io.Reader, checksum string) error {
	whole, own := sha256.New(), sha256.New()
	source := bufio.NewReader(io.TeeReader(io.LimitReader(in, maxSize), whole))
	content, err := unpack(source)
	if err != nil {
		return err
	}
	if p.Size, err = io.Copy(io.MultiWriter(p.file, own), io.LimitReader(content, maxSize)); err != nil {
		return err
	}
	if p.Size == maxSize {
		return errors.New("the file is larger than 1 GiB")
	}
	if _, err := io.Copy(io.Discard, source); err != nil {
		return err
	}
	if found := hex.EncodeToString(whole.Sum(nil)); checksum != "" && !strings.EqualFold(found, checksum) {
		return fmt.Errorf("the file's checksum is %s, but should be %s: download it again", found, checksum)
	}
	p.SHA256 = hex.EncodeToString(own.Sum(nil))
	header, err := elf.NewFile(p.file)
	if err != nil {
		return errors.New("the file is neither a Linux binary nor a release's .tar.gz or .deb; install an .rpm with the package manager")
	}
	p.Arch = architectures[header.Machine]
	if p.Arch == "" {
		return fmt.Errorf("the binary is for %s; Muster runs on amd64 and arm64", header.Machine)
	}
	return nil
}

// unpack returns the binary in an archive, or else source unchanged.
func unpack(source *bufio.Reader) (io.Reader, error) {
	magic, _ := source.Peek(len(debMagic)) // A shorter file is no archive.
	switch {
	case string(magic) == debMagic:
		return unpackDeb(source)
	case bytes.HasPrefix(magic, []byte{0x1f, 0x8b}):
		return unpackGzip(source)
	}
	return source, nil
}

func unpackGzip(source io.Reader) (io.Reader, error) {
	plain, err := gzip.NewReader(source)
	if err != nil {
		return nil, err
	}
	return unpackTar(plain)
}

func unpackTar(plain io.Reader) (io.Reader, error) {
	for archive := tar.NewReader(io.LimitReader(plain, 2*maxSize)); ; {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the archive has no file named muster")
		}
		if err != nil {
			return nil, fmt.Errorf("read archive: %w", err)
		}
		if entry.Typeflag == tar.TypeReg && path.Base(entry.Name) == "muster" && !strings.Contains(entry.Name, "completion") {
			return archive, nil
		}
	}
}
