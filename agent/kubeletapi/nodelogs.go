package kubeletapi

import (
	"io/fs"
	"net/http"
	"os"
	"time"
)

// logFiles is the directory of the host's logs.
const logFiles = "/var/log"

// files serves the host's logs at /logs/. Symlinks that leave the directory are not found. Kubelet follows
// them, so a pod that can write to the directory can expose any file on the host.
func files(dir string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		root, err := os.OpenRoot(dir)
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		defer func() { _ = root.Close() }()
		http.StripPrefix("/logs/", http.FileServerFS(regularFS{root.FS()})).ServeHTTP(deadlineWriter{w}, r)
	}
}

// deadlineWriter renews the write deadline for each write, so that large files can be downloaded.
type deadlineWriter struct{ http.ResponseWriter }

func (p deadlineWriter) Write(part []byte) (int, error) {
	_ = http.NewResponseController(p.ResponseWriter).SetWriteDeadline(time.Now().Add(writeTimeout))
	return p.ResponseWriter.Write(part)
}

// regularFS exposes only regular files and directories, because opening a named pipe would block.
type regularFS struct{ fs.FS }

// Open implements fs.FS.
func (p regularFS) Open(name string) (fs.File, error) {
	info, err := fs.Stat(p.FS, name)
	if err != nil || (!info.IsDir() && !info.Mode().IsRegular()) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return p.FS.Open(name)
}
