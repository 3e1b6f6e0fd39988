package image

import (
	"archive/tar"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"github.com/musterhq/muster/internal/version"
)

// bundles are the paths of the CA bundle on common distributions. Go reads the first.
var bundles = []string{
	"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
	"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem",
}

// WriteOwn writes the archive of version.Image. It contains this process's binary, even if the file has since
// been replaced, and the host's CA bundle.
func WriteOwn(to io.Writer) error {
	var roots []byte
	for _, bundle := range append([]string{os.Getenv("SSL_CERT_FILE")}, bundles...) {
		if roots, _ = os.ReadFile(bundle); len(roots) > 0 {
			break
		}
	}
	return WriteArchive(to, "/proc/self/exe", roots)
}

// WriteArchive writes version.Image for a static binary, in the format of `docker save`. The archive is
// reproducible. It is not compressed, because that would delay a pod by seconds.
func WriteArchive(to io.Writer, binary string, roots []byte) error {
	file, err := os.Open(binary)
	if err != nil {
		return err
	}
	defer file.Close()
	size, err := staticSize(file)
	if err != nil {
		return err
	}
	layer := func(w io.Writer) error {
		program := member{"muster", 0o755, size, copyOf(io.NewSectionReader(file, 0, size))}
		// The runner of a Git source clones into /tmp. An emptyDir would make `kubectl drain` fail.
		return writeTar(w, program, bytesMember(bundles[0][1:], roots), member{name: "tmp", mode: 0o1777})
	}
	var length counter
	sum := sha256.New()
	if err := layer(io.MultiWriter(sum, &length)); err != nil {
		return err
	}
	config, err := json.Marshal(map[string]any{
		"os": "linux", "architecture": runtime.GOARCH,
		"config": map[string]any{"Entrypoint": []string{"/muster"}, "Env": []string{"PATH=/"}, "User": "65534:65534"},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sum.Sum(nil))}},
	})
	if err != nil {
		return err
	}
	manifest := fmt.Appendf(nil, `[{"Config": "config.json", "RepoTags": [%q], "Layers": ["layer.tar"]}]`, version.Image)
	return writeTar(to, member{"layer.tar", 0o644, int64(length), layer}, bytesMember("config.json", config), bytesMember("manifest.json", manifest))
}

// staticSize returns the size of a binary, or an error if it is dynamically linked.
func staticSize(file *os.File) (int64, error) {
	program, err := elf.NewFile(file)
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", file.Name(), err)
	}
	if slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return 0, errors.New("this muster binary is dynamically linked and cannot run in an image: build it with CGO_ENABLED=0, as `make build` does")
	}
	return file.Seek(0, io.SeekEnd)
}

// member is a file of an archive, or a directory if write is nil.
type member struct {
	name       string
	mode, size int64
	write      func(io.Writer) error
}

func (m member) addTo(archive *tar.Writer) error {
	if m.write == nil {
		return archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: m.name + "/", Mode: m.mode})
	}
	if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: m.name, Mode: m.mode, Size: m.size}); err != nil {
		return err
	}
	return m.write(archive)
}

func bytesMember(name string, content []byte) member {
	return member{name, 0o644, int64(len(content)), func(w io.Writer) error { _, err := w.Write(content); return err }}
}

func copyOf(r io.Reader) func(io.Writer) error {
	return func(w io.Writer) error { _, err := io.CopyBuffer(w, r, make([]byte, 1<<20)); return err }
}

// writeTar also writes each file's parent directories. Otherwise the runtime would create them with modes
// that depend on its umask.
func writeTar(to io.Writer, members ...member) error {
	archive := tar.NewWriter(to)
	for _, m := range members {
		for i, c := range m.name {
			if c != '/' {
				continue
			}
			if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: m.name[:i+1], Mode: 0o755}); err != nil {
				return err
			}
		}
		if err := m.addTo(archive); err != nil {
			return err
		}
	}
	return archive.Close()
}

// counter counts the bytes that are written to it.
type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}
