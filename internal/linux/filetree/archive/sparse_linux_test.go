package archive

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestMapKeepsTheLargestHoles(t *testing.T) {
	const gap = 64 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "disk.img"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for i := range int64(maxExtents) {
		if _, err := f.WriteAt([]byte{1}, i*gap); err != nil {
			t.Fatal(err)
		}
	}
	const size = 2 * maxExtents * gap
	mapAfter := func(offset int64) (ranges int, _ error) {
		_, err := f.WriteAt([]byte{1}, offset)
		if err := errors.Join(err, f.Truncate(size)); err != nil {
			t.Fatal(err)
		}
		data, err := new(packer).sparseData(f, size)
		return len(data), err
	}
	if ranges, err := mapAfter(128 << 10); ranges != maxExtents+1 || err != nil {
		t.Errorf("with a small hole too many: %d ranges, %v", ranges, err)
	}
	if _, err := mapAfter(size - gap); !errors.Is(err, errScattered) {
		t.Errorf("with a large hole too many: %v", err)
	}
}

func TestZerosOfAScatteredFile(t *testing.T) {
	const extent = 64 << 10 // filetree.Extents reports no less.
	const hole = fillMargin/maxExtents + fillFactor*extent
	for stride, want := range map[int64]error{extent + hole: nil, 2*extent + hole: errScattered} {
		f, err := os.Create(filepath.Join(t.TempDir(), "disk.img"))
		for i := int64(0); i <= maxExtents && err == nil; i++ {
			_, err = f.WriteAt([]byte{1}, i*stride)
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := new(packer).sparseData(f, maxExtents*stride+extent); !errors.Is(err, want) {
			t.Errorf("with data every %d bytes: %v", stride, err)
		}
		f.Close()
	}
}
