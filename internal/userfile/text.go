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

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// MaxSize limits a configuration file, in bytes. It is enough for 64 OIDC issuers with a CA bundle each.
const MaxSize = 4 << 20

// byteOrderMark can start a file, or any line of concatenated files.
var byteOrderMark = []byte("\ufeff")

// Read returns the content of a file of at most MaxSize bytes, as Decode converts it.
func Read(path string) ([]byte, error) {
	raw, err := readRaw(path)
	if err != nil {
		return nil, err
	}
	return Decode(raw, path)
}

func readRaw(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	raw, err := io.ReadAll(io.LimitReader(file, MaxSize+1))
	if len(raw) > MaxSize {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, MaxSize>>20)
	}
	return raw, err
}

// Text converts a file to UTF-8 with \n line endings and without byte order marks. It keeps invalid bytes, for
// formats that allow them in comments.
func Text(raw []byte) []byte {
	text := raw
	if e := encodingOf(raw); e != nil {
		text, _ = e.NewDecoder().Bytes(raw) // These decoders replace what is invalid.
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	text = bytes.TrimPrefix(text, byteOrderMark)
	return bytes.ReplaceAll(text, append([]byte("\n"), byteOrderMark...), []byte("\n"))
}

// Decode is like Text, but rejects a file that is not text in one Unicode encoding. Errors begin with name and the line.
func Decode(raw []byte, name string) ([]byte, error) {
	text := Text(raw)
	number := 0
	for line := range bytes.Lines(text) {
		if number++; bytes.ContainsRune(line, 0) {
			return nil, mixedEncodings(name, number)
		}
		if !utf8.Valid(line) {
			return nil, fmt.Errorf("%s:%d: invalid UTF-8; save the file with UTF-8 encoding", name, number)
		}
	}
	if endsInUTF8(raw) {
		return nil, mixedEncodings(name, number)
	}
	return text, nil
}

func mixedEncodings(name string, line int) error {
	return fmt.Errorf("%s:%d: the file mixes UTF-8 and UTF-16, as after >> in a shell; save it with UTF-8 encoding and retype this line", name, line)
}

// endsInUTF8 reports whether a shell has appended a line to a file in UTF-16 or UTF-32.
func endsInUTF8(raw []byte) bool {
	return encodingOf(raw) != nil && bytes.HasSuffix(raw, []byte("\n")) && !bytes.HasSuffix(raw, []byte("\x00\n"))
}

// encodingOf detects the encoding from the byte order mark or the zero bytes of the first character
// (YAML 1.2, section 5.2). It returns nil for UTF-8.
func encodingOf(raw []byte) encoding.Encoding {
	begins := func(text string) bool { return bytes.HasPrefix(raw, []byte(text)) }
	zero := func(at int) bool { return len(raw) > at && raw[at] == 0 }
	switch {
	case begins("\x00\x00\xfe\xff"), zero(0) && zero(1) && zero(2):
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)
	case begins("\xff\xfe\x00\x00"), zero(1) && zero(2) && zero(3):
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)
	case begins("\xfe\xff"), zero(0):
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	case begins("\xff\xfe"), zero(1):
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	}
	return nil
}
