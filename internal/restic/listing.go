package restic

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"hash"
	"slices"
)

const (
	treeStart, treeEnd = `{"nodes":[`, "]}\n"
	// frameText is the size from which a listing's text is compressed while it grows. While a subdirectory is read,
	// only idleText bytes stay uncompressed.
	frameText, idleText = 256 << 10, 16 << 10
)

// listing encodes a directory's nodes, which are added in the order of their names. A large listing becomes a
// series of zstd frames, so that its text is never in memory.
type listing struct {
	writer *writer
	// text follows the frames, and size is the length of all text.
	text   []byte
	size   int64
	frames [][]byte
	digest hash.Hash
}

func (l *listing) add(n *node) error {
	// The content goes between the brackets. Inside a string, the quotes would be escaped.
	const emptyContent = `"content":[]`
	bare := *n
	bare.Content = n.Content[:0]
	text, err := json.Marshal(&bare)
	if err != nil {
		return err
	}
	if l.size+int64(len(text))+n.Content.count()*int64(idText) > maxBlobSize-2*int64(len(treeStart)) {
		return errTooLarge
	}
	if l.size == 0 {
		l.write([]byte(treeStart))
	} else {
		l.write([]byte{','})
	}
	if len(n.Content) > 0 {
		at := bytes.LastIndex(text, []byte(emptyContent)) + len(emptyContent) - 1
		l.write(text[:at])
		l.addContent(n.Content)
		text = text[at:]
	}
	l.write(text)
	return nil
}

func (l *listing) addContent(c content) {
	skip := len(",")
	for _, r := range c {
		element := []byte(`,"` + r.id.String() + `"`)
		for range r.count {
			l.write(element[skip:])
			skip = 0
		}
	}
}

func (l *listing) write(text []byte) {
	l.text = append(l.text, text...)
	l.size += int64(len(text))
	if len(l.text) >= frameText {
		l.compress()
	}
}

func (l *listing) compress() {
	if l.digest == nil {
		l.digest = sha256.New()
	}
	_, _ = l.digest.Write(l.text)
	l.frames = append(l.frames, bytes.Clone(l.writer.encoder.EncodeAll(l.text, nil)))
	l.text = l.text[:0]
}

// pause frees the buffer of a listing that waits for a subdirectory.
func (l *listing) pause() {
	if len(l.text) > idleText {
		l.compress()
	}
	if cap(l.text) > 2*idleText {
		l.text = append([]byte(nil), l.text...)
	}
}

// save stores the listing as a tree.
func (l *listing) save(ctx context.Context) (ID, error) {
	if l.size == 0 {
		l.write([]byte(treeStart))
	}
	l.write([]byte(treeEnd))
	if l.frames == nil {
		return l.writer.put(ctx, treeBlob, l.text)
	}
	l.compress()
	id := ID(l.digest.Sum(nil))
	return id, send(ctx, l.writer.jobs, job{typ: treeBlob, id: id, data: slices.Concat(l.frames...), uncompressed: uint32(l.size)})
}
