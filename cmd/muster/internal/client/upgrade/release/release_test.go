package release_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/release"
)

func program(t *testing.T, machine elf.Machine) []byte {
	header := elf.Header64{Ident: [16]byte{0x7f, 'E', 'L', 'F', 2, 1, 1}, Machine: uint16(machine), Version: 1}
	out, err := binary.Append(nil, binary.LittleEndian, header)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func archive(t *testing.T, name string, content []byte) []byte {
	var out bytes.Buffer
	packed := gzip.NewWriter(&out)
	w := tar.NewWriter(packed)
	err := w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))})
	_, failed := w.Write(content)
	if err := errors.Join(err, failed, w.Close(), packed.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestOpen(t *testing.T) {
	sum := func(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
	arm := program(t, elf.EM_AARCH64)
	packed, other, old := archive(t, "muster_1_linux_arm64/muster", arm), archive(t, "README.md", arm), program(t, elf.EM_386)
	for _, test := range []struct {
		content        []byte
		checksum, want string
	}{
		{arm, sum(arm), "arm64 " + sum(arm)},
		{packed, sum(packed), "arm64 " + sum(arm)},
		{packed, sum(arm), "file's checksum is " + sum(packed)},
		{arm, "", "needs a checksum"},
		{other, sum(other), "no file named muster"},
		{old, sum(old), "EM_386"},
		{[]byte("<html>"), sum([]byte("<html>")), "neither a Linux binary"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(test.content) }))
		p, err := release.Open(t.Context(), server.URL, test.checksum)
		server.Close()
		got := fmt.Sprint(err)
		if err == nil {
			got = p.Arch + " " + p.SHA256
			_ = p.Close()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s, want %s", got, test.want)
		}
	}
}
