// Package sops decrypts the files that SOPS (getsops.io) has encrypted for age recipients. It does no I/O.
//
// SOPS encrypts each value with a data key, and stores that key once for each recipient. A MAC covers the values in
// their order. As in SOPS itself, the MAC does not cover comments, or the names of unencrypted values.
package sops

import (
	"bytes"
	"path"
	"slices"
	"strings"
)

const (
	// MaxSize limits the bytes of a file, before and after decryption.
	MaxSize = 3 << 20
	// maxNodes limits the values, mappings, lists and comments of a file, with its aliases expanded.
	maxNodes = 100_000
	maxDepth = 100
	// maxPath limits the bytes of the keys above a value, which are authenticated again with each value.
	maxPath       = 4096
	maxRecipients = 100
)

// File is a decrypted file.
type File struct {
	// Content means what `sops decrypt` prints.
	Content []byte
	// Values are the distinct plaintexts of the values and comments that were encrypted. A dotenv value keeps its
	// quotes. A file in SOPS' binary format has one value.
	Values []string
}

// Decrypt returns the plaintext of a file whose MAC is correct, or an *Error. The content determines the file's format.
// The name only decides between the formats that SOPS stores alike.
func (k Keys) Decrypt(name string, content []byte) (File, error) {
	if len(content) > MaxSize {
		return File{}, errSize()
	}
	f, err := parse(content)
	if err != nil {
		return File{}, err
	}
	m, err := f.takeMetadata()
	if err != nil {
		return File{}, err
	}
	dataKey, err := k.dataKey(m)
	if err != nil {
		return File{}, err
	}
	values, err := decryptDocuments(f.documents, m, dataKey)
	if err != nil {
		return File{}, err
	}
	plain, err := f.encode(path.Base(name))
	if err != nil {
		return File{}, err
	}
	if len(plain) > MaxSize {
		return File{}, errSize()
	}
	return File{Content: plain, Values: values}, nil
}

type format int

const (
	formatDotenv format = iota
	formatJSON
	formatYAML
)

// file is the same for all formats. Only YAML can have several documents.
type file struct {
	format    format
	documents []mapping
}

// A value is a mapping, a list, a comment, nil, a string, an int, a float64, a bool or a time.Time.
type (
	mapping []item
	list    []item
	// item has no key if it is a comment, or in a list.
	item struct {
		key   string
		value any
	}
	// comment lacks its #. It precedes the item that it describes, even if it is inline.
	comment struct {
		text   string
		inline bool
	}
)

func parse(content []byte) (file, error) {
	switch {
	case IsDotenv(content):
		return parseDotenv(content)
	case hasLine(content, "[sops]"):
		return file{}, errINI()
	case bytes.HasPrefix(bytes.TrimSpace(content), []byte("{")):
		return parseJSON(content)
	}
	return parseYAML(content)
}

func hasLine(content []byte, prefix string) bool {
	return bytes.HasPrefix(content, []byte(prefix)) || bytes.Contains(content, []byte("\n"+prefix))
}

func (f file) encode(name string) ([]byte, error) {
	first := f.documents[0]
	switch {
	case f.format == formatDotenv:
		return encodeDotenv(first), nil
	case f.format == formatYAML:
		return encodeYAML(f.documents)
	case path.Ext(name) == ".json":
		return encodeJSON(first)
	}
	// SOPS stores a file with an unknown extension as JSON, also if `--input-type dotenv` has parsed the file.
	data, isText := first.get("data").(string)
	if isText && len(first) == 1 {
		return []byte(data), nil
	}
	parts := strings.Split(name, ".")
	if slices.Contains(parts, "env") && !slices.Contains(parts, "json") && first.isFlat() {
		return encodeDotenv(first), nil
	}
	return encodeJSON(first)
}

// get returns nil for a missing key.
func (m mapping) get(key string) any {
	for _, i := range m {
		if i.key == key {
			return i.value
		}
	}
	return nil
}

func (m mapping) isFlat() bool {
	return !slices.ContainsFunc(m, func(i item) bool {
		_, isText := i.value.(string)
		return !isText
	})
}

// budget counts the nodes that a parser creates.
type budget struct{ nodes int }

func (b *budget) spend(depth int) error {
	b.nodes++
	switch {
	case b.nodes > maxNodes:
		return errLimit("it has more than %d values", maxNodes)
	case depth > maxDepth:
		return errLimit("it has more than %d levels of nesting", maxDepth)
	}
	return nil
}
