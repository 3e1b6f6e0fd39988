package restic

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"reflect"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/musterhq/muster/internal/process/budget"
)

func newRepository(t *testing.T) (*Repository, *budget.Account) {
	repo, err := Init(t.Context(), new(syncMap), "password")
	if err != nil {
		t.Fatal(err)
	}
	return repo, budget.Open(budget.WithPool(t.Context(), 1<<30))
}

func TestListingLimits(t *testing.T) {
	sparse := node{Name: "a", Type: fileNode, Content: content{{ID{1}, 11}}}
	repeated, weight := int64(10*idText), sparse.weight()
	for name, test := range map[string]struct {
		// fill leaves exactly the room that the node needs, less over.
		fill func(b *backup, over int64)
		want error
	}{
		"holes":        {func(b *backup, over int64) { b.repeated = maxRepeatedBytes - repeated + over }, errRepeated},
		"ancestors":    {func(b *backup, over int64) { b.open = maxOpenBytes - weight + over }, errOpen},
		"subdirectory": {func(b *backup, over int64) { b.stack[0].below = maxOpenBytes - weight + over }, errOpen},
		"one listing":  {func(b *backup, over int64) { b.stack[0].listing.size = maxBlobSize - 1500 + 1000*over }, errTooLarge},
	} {
		for over, want := range []error{nil, test.want} {
			memory := budget.Open(budget.WithPool(t.Context(), 1<<30))
			b := &backup{reader: &reader{memory: memory}, stack: make([]directory, 1)}
			test.fill(b, int64(over))
			if err := b.add(&sparse, false); !errors.Is(err, want) {
				t.Errorf("%s, %d over: got %v, want %v", name, over, err, want)
			}
		}
	}
}

func TestScannerAgreesWithTheEncoder(t *testing.T) {
	quotedID := `,"` + ID{1}.String() + `"`
	want := []node{
		{Name: `"content":[]\`, Type: fileNode, Content: content{{ID{1}, 5000}, {ID{2}, 1}, {ID{1}, 2}}},
		{Name: fileName("}{" + quotedID + quotedID), Type: fileNode, Content: content{}},
		{Name: "c", Type: "symlink", LinkTarget: strings.Repeat(`\"`, 1<<16) + `\`},
	}
	l := listing{writer: &writer{encoder: newEncoder(1)}}
	for _, n := range want {
		if err := l.add(&n); err != nil {
			t.Fatal(err)
		}
	}
	l.write([]byte(treeEnd))
	l.compress()
	text, err := newDecoder(1, zstd.WithDecoderMaxMemory(maxBlobSize)).DecodeAll(bytes.Join(l.frames, nil), nil)
	if err != nil || !json.Valid(text) || int64(len(text)) != l.size {
		t.Fatalf("the listing is invalid: %v", err)
	}
	var got []node
	err = scanTree(t.Context(), bufio.NewReader(bytes.NewReader(text)), func(n *node) error {
		got = append(got, *n)
		return nil
	})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %.300v, %v", got, err)
	}
}

func TestScannerRejectsOversizedNodes(t *testing.T) {
	id := `"` + ID{}.String() + `"`
	for name, text := range map[string]string{
		"attributes":  `{"extended_attributes":[` + strings.Repeat("{},", maxMetadataText/3) + `{}]}`,
		"name":        `{"name":"` + strings.Repeat(`\"`, maxMetadataText/2) + `"}`,
		"repetitions": `{"content":[` + id + `,2000000000]}`,
		"no object":   `0`,
	} {
		in := bufio.NewReader(strings.NewReader(treeStart + text + treeEnd))
		if err := scanTree(t.Context(), in, func(*node) error { return nil }); !errors.Is(err, errMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestIndexThatExpandsIsDamage(t *testing.T) {
	repo, _ := newRepository(t)
	for spaces, want := range map[int]error{1 << 19: nil, 1 << 21: ErrDamaged} {
		id, err := repo.saveJSON(t.Context(), indexDir, map[string]string{"padding": strings.Repeat(" ", spaces)})
		if err = errors.Join(err, repo.loadJSON(t.Context(), indexDir, id, new(indexFile))); !errors.Is(err, want) {
			t.Errorf("%d spaces: %v", spaces, err)
		}
	}
}

func TestCheckStopsAtTheExpansionLimit(t *testing.T) {
	repo, memory := newRepository(t)
	var top ID
	_, err := repo.write(t.Context(), memory, new(index), func(ctx context.Context, w *writer) (err error) {
		l := listing{writer: w}
		if err := l.add(&node{Name: rootName, Type: dirNode, Mode: fs.ModeDir, Subtree: ID{1}}); err != nil {
			return err
		}
		top, err = l.save(ctx)
		return err
	})
	rd, readErr := repo.newReader(t.Context(), memory)
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	// The subtree stands for many. It is in no pack, so it must not be loaded.
	large := blob{blobKey: blobKey{ID{1}, treeBlob}, Length: 100, Uncompressed: maxExcessBytes + 100*plausibleRatio + 1}
	rd.index.first[large.blobKey] = location{new(pack), &large}
	if err := rd.collect(t.Context(), top, map[blobKey]location{}); !errors.Is(err, errExcess) {
		t.Error(err)
	}
	large.Uncompressed--
	if err := rd.collect(t.Context(), top, map[blobKey]location{}); err == nil || errors.Is(err, errExcess) {
		t.Errorf("at the limit, the subtree must be missed: %v", err)
	}
}
