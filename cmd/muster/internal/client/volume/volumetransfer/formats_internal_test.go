package volumetransfer

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func readSource(t *testing.T, path string, stdin []byte) ([]byte, error) {
	progress := &Progress{}
	source, err := OpenSource(path, bytes.NewReader(stdin), progress)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	var out bytes.Buffer
	_, err = source.writeTo(t.Context(), &out, progress)
	return out.Bytes(), err
}

func TestFormats(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	whole, err := readSource(t, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a.tar", "a.tar.gz", "a.tar.zst", "directory"} {
		parent := t.TempDir()
		path := filepath.Join(parent, name)
		to, err := NewDestination(path, nil, false)
		if err != nil {
			t.Fatal(err)
		}
		_, err = to(t.Context(), io.MultiReader(bytes.NewReader(whole), iotest.ErrReader(io.ErrClosedPipe)))
		if left, _ := os.ReadDir(parent); err == nil || len(left) > 0 {
			t.Errorf("%s: a failed export returned %v, and left %v", name, err, left)
		}
		if _, err := to(t.Context(), bytes.NewReader(whole)); err != nil {
			t.Fatal(err)
		}
		if got, err := readSource(t, path, nil); err != nil || !bytes.Equal(got, whole) {
			t.Errorf("%s does not have the exported files: %v", name, err)
		}
		if _, err := NewDestination(path, nil, false); err == nil {
			t.Errorf("%s would be overwritten", name)
		}
		if stored, _ := os.ReadFile(path); strings.HasPrefix(name, "a.tar.") {
			// bsdtar pads what it writes to a pipe.
			withZeros := slices.Concat(stored, make([]byte, 9000))
			if got, err := readSource(t, Standard, withZeros); err != nil || !bytes.Equal(got, whole) {
				t.Errorf("%s with padding: %v", name, err)
			}
			if _, err := readSource(t, Standard, append(withZeros, 1)); err == nil {
				t.Errorf("%s: data after the end was accepted", name)
			}
			stored[len(stored)-1]++
			if _, err := readSource(t, Standard, stored); err == nil {
				t.Errorf("%s: a wrong checksum was accepted", name)
			}
		}
	}
}

func TestOtherInputIsRejectedEarly(t *testing.T) {
	for _, input := range []string{"", "text", strings.Repeat("SELECT 1;\n", 99), "\xfd7zXZ", "\x1f\x8b"} {
		if _, err := OpenSource(Standard, strings.NewReader(input), &Progress{}); err == nil {
			t.Errorf("%.20q was accepted", input)
		}
	}
}

func TestSkippedMountsAreReported(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux skips mount points")
	}
	if got := skippedMounts("/"); !strings.Contains(strings.Join(got, "\n"), `"/proc"`) {
		t.Errorf("the warnings for / are %q", got)
	}
	if got := skippedMounts(t.TempDir()); len(got) > 0 {
		t.Errorf("the warnings for an empty directory are %q", got)
	}
}
