package archive

import (
	"archive/tar"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/musterhq/muster/internal/linux/filetree"
)

// The prefixes of PAX records.
const (
	xattrRecord      = "SCHILY.xattr."
	libarchiveRecord = "LIBARCHIVE.xattr."
	textACLRecord    = "SCHILY.acl."
)

// The types that only GNU tar writes.
const (
	gnuVolumeLabel    = 'V'
	gnuIncrementalDir = 'D'
	gnuContinuation   = 'M'
)

// fileTypes maps the types of tar to those of entries.
func fileTypes() map[byte]fs.FileMode {
	return map[byte]fs.FileMode{
		tar.TypeReg: 0, tar.TypeDir: fs.ModeDir, tar.TypeSymlink: fs.ModeSymlink, tar.TypeFifo: fs.ModeNamedPipe,
		tar.TypeBlock: fs.ModeDevice, tar.TypeChar: fs.ModeDevice | fs.ModeCharDevice,
	}
}

// headerOf returns nil for a type that tar lacks.
func headerOf(e filetree.Entry) *tar.Header {
	h := &tar.Header{
		Format: tar.FormatPAX, Name: "./" + e.Path, Linkname: e.Target, Size: e.Size, Mode: int64(e.Mode.Perm()),
		Uid: int(e.UID), Gid: int(e.GID), ModTime: e.ModTime, PAXRecords: map[string]string{},
	}
	for flag, mode := range fileTypes() {
		if mode == e.Mode.Type() {
			h.Typeflag = flag
		}
	}
	for i, bit := range []fs.FileMode{fs.ModeSticky, fs.ModeSetgid, fs.ModeSetuid} {
		if e.Mode&bit != 0 {
			h.Mode |= 0o1000 << i
		}
	}
	if !utf8.ValidString(e.Path) || !utf8.ValidString(e.Target) || !utf8.ValidString(e.LinkTo) {
		h.PAXRecords["hdrcharset"] = "BINARY" // bsdtar fails otherwise.
	}
	switch {
	case h.Typeflag == 0:
		return nil
	case e.LinkTo != "":
		h.Typeflag, h.Linkname, h.Size = tar.TypeLink, "./"+e.LinkTo, 0
		return h
	case e.Path == filetree.Root:
		h.Name = "./"
	case e.Mode.IsDir():
		h.Name += "/"
	case e.Mode&fs.ModeDevice != 0: // Linux has 12 bits for the major number, between two parts of the minor number.
		h.Devmajor = int64(e.Device >> 8 & 0xfff)
		h.Devminor = int64(e.Device&0xff | e.Device>>12&0xfff00)
	}
	for _, x := range e.Xattrs {
		name := strings.ReplaceAll(strings.ReplaceAll(x.Name, "%", "%25"), "=", "%3D")
		h.PAXRecords[xattrRecord+name] = string(x.Value)
	}
	return h
}

// entryOf removes the first strip directories from the header's paths. The entry's path is empty if it is one of
// these directories, other than the last.
func entryOf(h *tar.Header, strip int) (e filetree.Entry, err error) {
	flag := h.Typeflag
	switch flag {
	case tar.TypeLink, tar.TypeCont, tar.TypeGNUSparse:
		flag = tar.TypeReg
	case gnuIncrementalDir:
		flag = tar.TypeDir
	}
	fileType, known := fileTypes()[flag]
	if !known {
		return e, fmt.Errorf("the tar type %q is not supported", flag)
	}
	if min(h.Uid, h.Gid) < 0 || int64(max(h.Uid, h.Gid)) >= math.MaxUint32 {
		return e, errors.New("the owner or group is out of range")
	}
	e = filetree.Entry{
		Mode: h.FileInfo().Mode()&^fs.ModeType | fileType, UID: uint32(h.Uid), GID: uint32(h.Gid),
		ModTime: h.ModTime, AccessTime: h.AccessTime,
	}
	if e.Path, err = cleanPath(h.Name, strip); err != nil {
		return e, err
	}
	switch {
	case !e.Mode.IsDir() && (e.Path == "" || e.Path == filetree.Root):
		return e, fmt.Errorf("the file has no name after %d directories are stripped", strip)
	case h.Typeflag == tar.TypeLink:
		e.LinkTo, err = cleanPath(h.Linkname, strip)
		if err != nil || e.LinkTo == "" {
			return e, errors.New("the target of the hard link is outside the imported directory")
		}
		return e, nil
	case e.Mode.IsRegular():
		e.Size = h.Size
	case fileType == fs.ModeSymlink:
		e.Target = h.Linkname
	case fileType&fs.ModeDevice != 0:
		e.Device = uint64(h.Devmajor&0xfff<<8 | h.Devminor&0xff | h.Devminor&0xfff00<<12)
	}
	e.Xattrs, err = xattrsOf(h)
	return e, err
}

// cleanPath treats an absolute path as relative to the root, as tar does. Pack adds "./" and "/" to a directory's path.
func cleanPath(path string, strip int) (string, error) {
	names := slices.DeleteFunc(strings.Split(path, "/"), func(name string) bool { return name == "" || name == "." })
	switch {
	case slices.Contains(names, ".."):
		return "", errors.New(`a path must not contain ".."`)
	case len(path) > filetree.MaxPath+len(".//") || len(names) > filetree.MaxDepth:
		return "", filetree.ErrPath
	case len(names) < strip:
		return "", nil
	case len(names) == strip:
		return filetree.Root, nil
	}
	return strings.Join(names[strip:], "/"), nil
}

// xattrsOf reads the records of GNU tar and of bsdtar, which may write both kinds for one attribute.
func xattrsOf(h *tar.Header) ([]filetree.Xattr, error) {
	var gnu, bsd []filetree.Xattr
	for key, value := range h.PAXRecords {
		if name, ok := strings.CutPrefix(key, xattrRecord); ok {
			name = strings.ReplaceAll(strings.ReplaceAll(name, "%3D", "="), "%25", "%")
			gnu = append(gnu, filetree.Xattr{Name: name, Value: []byte(value)})
		}
		if escaped, ok := strings.CutPrefix(key, libarchiveRecord); ok {
			name, nameErr := url.PathUnescape(escaped)
			decoded, valueErr := base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "="))
			if nameErr != nil || valueErr != nil {
				return nil, errors.New("an extended attribute is malformed")
			}
			bsd = append(bsd, filetree.Xattr{Name: name, Value: decoded})
		}
	}
	all := gnu
	if len(bsd) > 0 {
		all = bsd
	}
	slices.SortFunc(all, func(a, b filetree.Xattr) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// hasOnlyTextACL reports whether a header has an ACL only in the form of tar --acls, which names users and groups.
func hasOnlyTextACL(h *tar.Header) bool {
	// Every ACL that says more than the mode has a mask.
	access := strings.Contains(h.PAXRecords[textACLRecord+"access"], "mask:") && h.PAXRecords[xattrRecord+accessACL] == ""
	inherited := h.PAXRecords[textACLRecord+"default"] != "" && h.PAXRecords[xattrRecord+defaultACL] == ""
	return access || inherited
}
