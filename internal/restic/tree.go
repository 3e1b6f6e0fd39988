package restic

import (
	"bytes"
	"io/fs"
	"strconv"
	"time"
)

// The types of nodes that have content or children.
const (
	fileNode = "file"
	dirNode  = "dir"
)

// node is a directory entry.
type node struct {
	Name       fileName    `json:"name"`
	Type       string      `json:"type"`
	Mode       fs.FileMode `json:"mode,omitempty"`
	ModTime    time.Time   `json:"mtime"`
	AccessTime time.Time   `json:"atime"`
	ChangeTime time.Time   `json:"ctime"`
	UID        uint32      `json:"uid"`
	GID        uint32      `json:"gid"`
	Inode      uint64      `json:"inode,omitempty"`
	DeviceID   uint64      `json:"device_id,omitempty"`
	Size       int64       `json:"size,omitempty"`
	Links      uint64      `json:"links,omitempty"`
	LinkTarget string      `json:"linktarget,omitempty"`
	// RawLinkTarget is set if the target is not UTF-8.
	RawLinkTarget []byte      `json:"linktarget_raw,omitempty"`
	Attributes    []attribute `json:"extended_attributes,omitempty"`
	Device        uint64      `json:"device,omitempty"`
	// Content is not nil for a file, even if the file is empty.
	Content content `json:"content"`
	Subtree ID      `json:"subtree,omitzero"`
}

type attribute struct {
	Name  string `json:"name"`
	Value []byte `json:"value"`
	// RawName is set if the name is not UTF-8. It is Muster's addition, which restic ignores.
	RawName []byte `json:"name_raw,omitempty"`
}

// fileName is any bytes. The format escapes it as a Go string, because JSON can hold only UTF-8.
type fileName string

func (n fileName) MarshalText() ([]byte, error) {
	quoted := strconv.AppendQuote(nil, string(n))
	return quoted[1 : len(quoted)-1], nil
}

func (n *fileName) UnmarshalText(text []byte) error {
	name, err := strconv.Unquote(`"` + string(text) + `"`)
	*n = fileName(name)
	return err
}

// idText is the length of an ID in a listing, with its quotes and a comma.
const idText = 2*len(ID{}) + 3

// content has a file's blobs. A hole of terabytes is one run. Only a listing encodes a content that is not empty.
type content []run

type run struct {
	id    ID
	count int64
}

func (c content) add(id ID, count int64) content {
	if last := len(c) - 1; last >= 0 && c[last].id == id {
		c[last].count += count
		return c
	}
	return append(c, run{id, count})
}

func (c content) count() (blobs int64) {
	for _, r := range c {
		blobs += r.count
	}
	return blobs
}

// UnmarshalJSON reads an array from a scanner, in which a number repeats the preceding ID.
func (c *content) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	text = bytes.Trim(text, "[]")
	*c = make(content, 0, min(bytes.Count(text, []byte{'"'})/2, len(text)/idText+1))
	if len(text) == 0 {
		return nil
	}
	var id ID
	for element := range bytes.SplitSeq(text, []byte{','}) {
		if hex, quoted := bytes.CutPrefix(element, []byte{'"'}); quoted && id.UnmarshalText(bytes.TrimSuffix(hex, []byte{'"'})) == nil {
			*c = c.add(id, 1)
			continue
		}
		repeats, err := strconv.ParseInt(string(element), 10, 32)
		if err != nil || repeats < 1 || len(*c) == 0 {
			return errMalformed
		}
		*c = c.add(id, repeats)
	}
	if c.count() > int64(maxFileBlobs) {
		return errMalformed
	}
	return nil
}
