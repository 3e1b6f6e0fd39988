package restic

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/fuzztest"
)

// Remove lets a repair replace the index.
func (m *syncMap) Remove(_ context.Context, name string) error {
	m.files.Delete(name)
	return nil
}

func succeed(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// volume is a repository with one pack, whose index and header a test supplies.
type volume struct {
	*Repository
	openPack
}

const fileText = "the content of a file"

// newVolume returns a pack with fileText, and with twice that text in a compressed blob.
func newVolume(t testing.TB, compressed []byte) *volume {
	k, err := newKey(make([]byte, 64))
	succeed(t, err)
	v := &volume{Repository: &Repository{backend: new(syncMap), key: k}}
	v.add(dataBlob, []byte(fileText))
	v.add(dataBlob, compressed)
	v.Blobs[1].ID, v.Blobs[1].Uncompressed = sha256.Sum256([]byte(fileText+fileText)), uint32(2*len(fileText))
	return v
}

func compressedText() []byte { return newEncoder(1).EncodeAll([]byte(fileText+fileText), nil) }

func (v *volume) add(typ blobType, plain []byte) ID {
	b := blob{blobKey: blobKey{sha256.Sum256(plain), typ}, Offset: uint32(len(v.file)), Length: uint32(len(plain) + sealOverhead)}
	v.file, v.Blobs = v.key.seal(v.file, plain), append(v.Blobs, b)
	return b.ID
}

// addRoot adds the tree of a snapshot whose directory has the given listing.
func (v *volume) addRoot(t testing.TB, listing []byte) ID {
	return v.add(treeBlob, treeText(t, owned(node{Name: rootName, Type: dirNode, Mode: fs.ModeDir, Subtree: v.add(treeBlob, listing)})))
}

// fileNode returns a file with fileText four times.
func (v *volume) fileNode(name fileName) *node {
	return owned(node{Name: name, Type: fileNode, Size: int64(4 * len(fileText)), Content: content{{v.Blobs[0].ID, 2}, {v.Blobs[1].ID, 1}}})
}

func owned(n node) *node {
	n.Mode, n.UID, n.GID = n.Mode|0o700, uint32(os.Geteuid()), uint32(os.Getegid())
	return &n
}

func treeText(t testing.TB, nodes ...*node) []byte {
	l := listing{writer: new(writer)}
	for _, n := range nodes {
		succeed(t, l.add(n))
	}
	return append(l.text, treeEnd...)
}

func scanText(t *testing.T, text []byte) (nodes []*node, blobs int64, err error) {
	err = scanTree(t.Context(), bufio.NewReaderSize(bytes.NewReader(text), 2*idText), func(n *node) error {
		nodes, blobs = append(nodes, n), blobs+n.Content.count()
		return nil
	})
	return nodes, blobs, err
}

// FuzzTree restores a directory from its listing.
func FuzzTree(f *testing.F) {
	compressed := compressedText()
	v := newVolume(f, compressed)
	inner := treeText(f, v.fileNode("file"))
	directory := owned(node{Name: "a", Type: dirNode, Mode: fs.ModeDir, Subtree: sha256.Sum256(inner)})
	symlink := owned(node{Name: "a", Type: "symlink", Mode: fs.ModeSymlink, LinkTarget: filepath.Dir(fuzztest.Neighbor)})
	first, second := v.fileNode("b\xff\""), v.fileNode("c")
	first.Links, second.Links = 2, 2
	f.Add(treeText(f, directory, first, second))
	f.Add(treeText(f, symlink, directory))
	f.Add(treeText(f, owned(node{Name: "a", Type: "fifo", Mode: fs.ModeNamedPipe, Attributes: []attribute{{Name: "user.a", Value: []byte("b")}}})))
	f.Fuzz(func(t *testing.T, text []byte) {
		nodes, blobs, scanErr := scanText(t, text)
		if blobs > 1000 || len(text) > frameText/64 {
			t.Skip()
		}
		if scanErr == nil && len(nodes) > 0 {
			checkRewrite(t, nodes)
		}
		v := newVolume(t, compressed)
		v.add(treeBlob, inner)
		root := v.addRoot(t, text)
		succeed(t, v.backend.Save(t.Context(), FileName(dataDir, v.ID), v.appendHeader(v.file, v.key)), v.saveIndex(t.Context(), []*pack{&v.pack}))
		err := v.RestoreTree(t.Context(), root, fuzztest.Destination(t), func(Progress) {})
		if scanErr != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("with a malformed listing, RestoreTree returned %v", err)
		}
	})
}

// checkRewrite fails unless nodes keep their meaning in a new listing, as in a backup that has them from its parent.
func checkRewrite(t *testing.T, nodes []*node) {
	text := treeText(t, nodes...)
	again, _, err := scanText(t, text)
	succeed(t, err)
	if !json.Valid(text) || len(again) != len(nodes) {
		t.Fatalf("the listing of %d nodes is %s", len(nodes), text)
	}
	for i, n := range nodes {
		if again[i].Name != n.Name || !reflect.DeepEqual(again[i].Content, n.Content) {
			t.Errorf("%+v became %+v", n, again[i])
		}
	}
}

// FuzzIndex restores a file with any index and any header of its pack, before and after a repair.
func FuzzIndex(f *testing.F) {
	compressed := compressedText()
	create := func(t testing.TB) (*volume, ID) {
		v := newVolume(t, compressed)
		return v, v.addRoot(t, treeText(t, v.fileNode("file")))
	}
	v, _ := create(f)
	sealed := v.appendHeader(nil, v.key)
	genuineHeader, _ := v.key.open(sealed[:len(sealed)-4])
	genuineIndex, err := json.Marshal(indexFile{[]*pack{&v.pack}})
	succeed(f, err)
	f.Add(genuineIndex, genuineHeader)
	f.Add([]byte("{}"), genuineHeader)
	f.Add(genuineIndex, genuineHeader[1:])
	f.Add(newEncoder(1).EncodeAll(genuineIndex, []byte{compressedJSON}), genuineHeader)
	f.Fuzz(func(t *testing.T, index, header []byte) {
		v, root := create(t)
		file := binary.LittleEndian.AppendUint32(v.key.seal(v.file, header), uint32(len(header)+sealOverhead))
		_, err := v.save(t.Context(), indexDir, v.key.seal(nil, index))
		succeed(t, err, v.backend.Save(t.Context(), FileName(dataDir, v.ID), file))
		v.restores(t, root)
		succeed(t, v.reindex(t.Context(), map[ID]bool{v.ID: true}))
		if !v.restores(t, root) && bytes.Equal(header, genuineHeader) {
			t.Error("the repair has not recovered the file from an intact pack")
		}
	})
}

// restores reports whether a restore succeeds. It must return either the file or ErrDamaged.
func (v *volume) restores(t *testing.T, root ID) bool {
	dir := t.TempDir()
	err := v.RestoreTree(t.Context(), root, dir, func(Progress) {})
	if errors.Is(err, ErrDamaged) {
		return false
	}
	text, readErr := os.ReadFile(filepath.Join(dir, "file"))
	succeed(t, err, readErr)
	if string(text) != strings.Repeat(fileText, 4) {
		t.Errorf("the restored file has %q", text)
	}
	return true
}
