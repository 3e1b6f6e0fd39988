package node

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestPageCacheIsAvailableWithinALimit(t *testing.T) {
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{
		"memory.max":     {Data: []byte("256\n")},
		"memory.current": {Data: []byte("250\n")},
		"memory.stat":    {Data: []byte("anon 120\nshmem 10\ninactive_file 20\nactive_file 100\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if available, all, err := withinLimit(root, 900, 1000); available != 126 || all != 256 || err != nil {
		t.Errorf("%d of %d are available, want 126 of 256; error %v", available, all, err)
	}
}
