package data

import (
	"archive/tar"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
)

// packCommitted writes a checkout's file or directory as a tar archive. Git stores no owners, and the runner's user
// means nothing to a service. The files therefore belong to the service's numeric user, or else to root, and every
// user can write to the directories, as in an empty volume.
func packCommitted(path, user string, to io.Writer) error {
	root, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(to)
	err = filepath.Walk(root, func(source string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if recoverykey.IsFile(source, info) { // The comparison of the files warns of it.
			return nil
		}
		name := "." + filepath.ToSlash(strings.TrimPrefix(source, root))
		if source == root && !info.IsDir() {
			name = filepath.Base(path)
		}
		return packEntry(archive, source, name, user, info)
	})
	if err != nil {
		return err
	}
	return archive.Close()
}

func packEntry(archive *tar.Writer, source, name, user string, info fs.FileInfo) error {
	target, _ := os.Readlink(source) // Only a symlink has a target.
	header, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return err
	}
	uid, gid, _ := strings.Cut(user, ":")
	header.Name = name
	header.Uname = ""
	header.Gname = ""
	header.Uid, _ = strconv.Atoi(uid) // A name becomes root.
	header.Gid, _ = strconv.Atoi(gid)
	if info.IsDir() {
		header.Mode = 0o777
	}
	if err := archive.WriteHeader(header); err != nil || !info.Mode().IsRegular() {
		return err
	}
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(archive, file)
	return err
}
