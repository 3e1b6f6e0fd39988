package restic

import (
	"io/fs"
	"time"
	"unicode/utf8"

	"github.com/musterhq/muster/internal/linux/filetree"
)

// typeName returns the format's name for a file type.
func typeName(mode fs.FileMode) string {
	switch mode.Type() {
	case 0:
		return fileNode
	case fs.ModeDir:
		return dirNode
	case fs.ModeSymlink:
		return "symlink"
	case fs.ModeDevice:
		return "dev"
	case fs.ModeDevice | fs.ModeCharDevice:
		return "chardev"
	case fs.ModeNamedPipe:
		return "fifo"
	case fs.ModeSocket:
		return "socket"
	}
	return "irregular"
}

// nodeOf describes an entry, without its content. As in restic, the access time is not stored, so that reading a
// file does not change the tree.
func nodeOf(name string, e filetree.Entry) node {
	n := node{
		Name: fileName(name), Type: typeName(e.Mode), Mode: e.Mode, UID: e.UID, GID: e.GID, Inode: e.Inode, Size: e.Size,
		ModTime: encodable(e.ModTime), AccessTime: encodable(e.ModTime), ChangeTime: encodable(e.ChangeTime),
		LinkTarget: e.Target, RawLinkTarget: rawBytes(e.Target), Device: e.Device,
	}
	if !e.Mode.IsDir() {
		n.Links = e.Links
		if n.Links > 1 {
			n.DeviceID = e.FileSystem
		}
	}
	for _, x := range e.Xattrs {
		n.Attributes = append(n.Attributes, attribute{Name: x.Name, Value: x.Value, RawName: rawBytes(x.Name)})
	}
	return n
}

func (n *node) entry(path string) filetree.Entry {
	e := filetree.Entry{
		Path: path, Mode: n.Mode, UID: n.UID, GID: n.GID, Size: n.Size, ModTime: n.ModTime, AccessTime: n.AccessTime,
		Target: exactText(n.LinkTarget, n.RawLinkTarget), Device: n.Device,
	}
	for _, a := range n.Attributes {
		e.Xattrs = append(e.Xattrs, filetree.Xattr{Name: exactText(a.Name, a.RawName), Value: a.Value})
	}
	return e
}

// inode identifies the file of which a node is a hard link.
type inode struct{ device, number uint64 }

// encodable limits a time to the years 0 to 9999, which JSON can hold.
func encodable(t time.Time) time.Time {
	const first, last = -62167219200, 253402300799
	return time.Unix(min(max(t.Unix(), first), last), int64(t.Nanosecond())).UTC()
}

// rawBytes returns text if JSON would alter it, and otherwise nil.
func rawBytes(text string) []byte {
	if utf8.ValidString(text) {
		return nil
	}
	return []byte(text)
}

func exactText(text string, raw []byte) string {
	if raw != nil {
		return string(raw)
	}
	return text
}
