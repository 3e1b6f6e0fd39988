// Package userfile reads the files that people write: configuration, credentials and manifests. It accepts what
// editors do to any text, such as byte order marks, UTF-16 and CRLF, and names the line and the cause of other
// mistakes. Its errors never quote a value, because the value may be a secret.
package userfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxSize limits a configuration file, in bytes. It is enough for 64 OIDC issuers with a CA bundle each.
const MaxSize = 4 << 20

// byteOrderMark can start a file, or any line of concatenated files.
var byteOrderMark = []byte("\ufeff")

// Read returns the content of a file of at most MaxSize bytes, as Decode converts it.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	raw, err := io.ReadAll(io.LimitReader(file, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > MaxSize {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, MaxSize>>20)
	}
	return Decode(raw, path)
}

// Text converts a file to UTF-8 with \n line endings and without byte order marks. UTF-16 needs its mark.
// Text keeps invalid bytes, for formats that allow them in comments.
func Text(raw []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), raw) // The decoders replace what is invalid.
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	text = bytes.TrimPrefix(text, byteOrderMark)
	return bytes.ReplaceAll(text, append([]byte("\n"), byteOrderMark...), []byte("\n"))
}

// Decode is like Text, but rejects a file in any other encoding. Errors begin with name and the line.
func Decode(raw []byte, name string) ([]byte, error) {
	text := Text(raw)
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if bytes.ContainsRune(line, 0) || !utf8.Valid(line) {
			return nil, fmt.Errorf("%s:%d: invalid UTF-8; save the file with UTF-8 encoding", name, number)
		}
	}
	// A line that a shell has appended to UTF-16 would pass as Chinese text, because its line ending is lost.
	if bytes.HasSuffix(raw, []byte("\n")) && !bytes.HasSuffix(text, []byte("\n")) {
		return nil, fmt.Errorf("%s:%d: invalid UTF-16; save the file with UTF-8 encoding, and retype this line", name, number)
	}
	return text, nil
}
