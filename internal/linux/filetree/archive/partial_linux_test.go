package archive_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
)

func TestIncrementsAreRejected(t *testing.T) {
	for _, format := range []string{"--format=gnu", "--format=pax"} {
		source, state := t.TempDir(), filepath.Join(t.TempDir(), "state")
		treetest.Must(t, os.Mkdir(source+"/Nested", 0o755), os.WriteFile(source+"/Nested/Notes", []byte("monday"), 0o644))
		full, err := gnuTar(t, nil, "-cf-", format, "--listed-incremental", state, "-C", source, ".")
		treetest.Must(t, err)
		if _, summary, err := unpack(t, full, archive.Options{}); err != nil || summary.Files != 2 {
			t.Errorf("%s: level 0 has %d files: %v", format, summary.Files, err)
		}

		treetest.Must(t, os.WriteFile(source+"/tuesday", nil, 0o644))
		increment, err := gnuTar(t, nil, "-cf-", format, "--listed-incremental", state, "-C", source, ".")
		treetest.Must(t, err)
		_, _, err = unpack(t, increment, archive.Options{})
		if !errors.Is(err, archive.ErrPartial) || !strings.Contains(err.Error(), "./Nested/Notes") {
			t.Errorf("%s: the increment returned %v", format, err)
		}
	}
}

func TestNoPartOfAMultiVolumeArchiveIsAccepted(t *testing.T) {
	source := t.TempDir()
	treetest.Must(t, os.WriteFile(source+"/a", treetest.Bytes(1, 45<<10), 0o644), os.WriteFile(source+"/b", nil, 0o644))
	for _, flags := range []string{"--format=gnu", "--format=pax", "--format=gnu --label=db", "--format=pax --label=db"} {
		dir, args := t.TempDir(), strings.Fields("-c --multi-volume --tape-length=20 "+flags)
		for i := range 9 {
			args = append(args, fmt.Sprintf("--file=%s/%d", dir, i))
		}
		_, err := gnuTar(t, nil, append(args, "-C", source, "a", "b")...)
		treetest.Must(t, err)
		parts, _ := filepath.Glob(dir + "/*")
		if len(parts) < 3 {
			t.Fatalf("%s: tar has written %q", flags, parts)
		}
		for i, part := range parts {
			data, err := os.ReadFile(part)
			treetest.Must(t, err)
			want := archive.ErrPartial
			if i == 0 {
				want = archive.ErrTruncated
			}
			if _, _, err := unpack(t, data, archive.Options{}); !errors.Is(err, want) {
				t.Errorf("%s: part %d returned %v", flags, i, err)
			}
		}
	}
}

func TestHeadersOfPartialArchives(t *testing.T) {
	for record, partial := range map[string]bool{
		"GNU.volume.label=db Volume 1": false, "GNU.volume.label=db Volume 2": true, "GNU.volume.label=Volume": false,
		"SCHILY.volhdr.dumplevel=0": false, "SCHILY.volhdr.dumplevel=1": true,
		"SCHILY.volhdr.volno=1": false, "SCHILY.volhdr.volno=2": true,
		"GNU.dumpdir=R" + strings.Repeat("N", 9000) + "\x00\x00": false,
	} {
		key, value, _ := strings.Cut(record, "=")
		_, _, err := unpack(t, build(t, tar.Header{Name: "file", PAXRecords: map[string]string{key: value}}), archive.Options{})
		if (partial && !errors.Is(err, archive.ErrPartial)) || (!partial && err != nil) {
			t.Errorf("%.40s: %v", record, err)
		}
	}
}

func TestLinksToAnOmittedDeviceAreOmitted(t *testing.T) {
	dir, summary, err := unpack(t, build(t,
		tar.Header{Name: "whiteout", Typeflag: tar.TypeChar},
		tar.Header{Name: "second", Typeflag: tar.TypeLink, Linkname: "whiteout"},
		tar.Header{Name: "file"},
	), archive.Options{Level: archive.Baseline})
	treetest.Must(t, err)
	if left, _ := os.ReadDir(dir); len(left) != 1 || !strings.HasSuffix(strings.Join(summary.Warnings(), ""), "and 1 more") {
		t.Errorf("created %v, with the warnings %q", left, summary.Warnings())
	}
}

func TestLongestPathOfPack(t *testing.T) {
	path := strings.Repeat(strings.Repeat("n", 254)+"/", filetree.MaxPath/255)
	path += strings.Repeat("n", filetree.MaxPath-len(path))
	_, _, err := unpack(t, build(t, tar.Header{Name: "./" + path + "/", Typeflag: tar.TypeDir}), archive.Options{})
	if err != nil {
		t.Errorf("%.300v", err)
	}
}

func TestOrigin(t *testing.T) {
	source, byTar, claim := randomTree(t, 2), t.TempDir(), strings.Repeat("n", 63)+"/"+strings.Repeat("c", 253)
	var export bytes.Buffer
	treetest.Must(t, archive.WriteOrigin(&export, claim))
	export.Write(pack(t, source))
	for want, data := range map[string][]byte{claim: export.Bytes(), "": pack(t, source)} {
		got, whole := archive.PeekOrigin(bytes.NewReader(data))
		if rest, _ := io.ReadAll(whole); got != want || !bytes.Equal(rest, data) {
			t.Errorf("the origin is %q, want %q; %d of %d bytes remain", got, want, len(rest), len(data))
		}
	}
	_, err := gnuTar(t, export.Bytes(), "-xpf-", "--xattrs", "-C", byTar)
	treetest.Must(t, err)
	treetest.Equal(t, byTar, source)
}
