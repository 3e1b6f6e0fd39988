package archive

import (
	"archive/tar"
	"reflect"

	"github.com/musterhq/muster/internal/linux/filetree"
)

// storedRanges returns the ranges of the current file that the archive stores. sparse is false for an ordinary file.
//
// A tar.Reader parses and validates the maps of all sparse formats, but exposes holes only as zeros, and reading a
// hole of 1 TiB takes minutes. So this reads its fields. If a Go release changes them, sparse is false, which is
// only slower, and TestHugeHoles fails.
func storedRanges(r *tar.Reader) (data []filetree.Extent, sparse bool) {
	file := field(reflect.ValueOf(r), "curr")
	holes, stored := field(file, "sp"), field(field(file, "fr"), "nb")
	if holes.Kind() != reflect.Slice || !stored.CanInt() {
		return nil, false
	}
	var at, total int64
	for _, hole := range holes.Seq2() { // The last hole ends at the file's end, even if it is empty.
		offset, length := field(hole, "Offset"), field(hole, "Length")
		if !offset.CanInt() || !length.CanInt() {
			return nil, false
		}
		data = append(data, filetree.Extent{Offset: at, Length: offset.Int() - at})
		total += offset.Int() - at
		at = offset.Int() + length.Int()
	}
	return data, total == stored.Int() // Otherwise the entry is damaged, which the tar.Reader reports.
}

// field returns a field of the struct that v refers to, or the zero Value.
func field(v reflect.Value, name string) reflect.Value {
	for v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	return v.FieldByName(name)
}
