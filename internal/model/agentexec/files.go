package agentexec

import (
	"fmt"
	"io/fs"
	"slices"
)

// Operation is an operation on a container's files. One that fails exits with Failed or Unsupported, and writes the
// cause to standard error.
type Operation string

const (
	// Stat reads paths that each end with NUL, and writes an Info for each as JSON.
	Stat Operation = "stat"
	// Read writes a tar archive. Its top entry is "." for a directory, and otherwise has the last element of the path.
	Read Operation = "read"
	// Write unpacks a tar archive into a directory.
	Write Operation = "write"
	// Remove reads paths that each end with NUL, and removes each file, symlink or empty directory.
	Remove Operation = "remove"
)

// The exit statuses of an Operation.
const (
	Failed = 1
	// Unsupported means that the agent cannot reach the container's files, as in a virtual machine.
	Unsupported = 3
)

// FileRequest is an Operation with its arguments. Paths are relative to the container's root directory.
type FileRequest struct {
	Operation Operation `json:"operation"`
	// Path is the argument of Read and Write.
	Path  string       `json:"path,omitempty"`
	Stat  StatOptions  `json:"stat,omitzero"`
	Write WriteOptions `json:"write,omitzero"`
}

func (r *FileRequest) validate() error {
	if !slices.Contains([]Operation{Stat, Read, Write, Remove}, r.Operation) {
		return fmt.Errorf("unknown file operation %q", r.Operation)
	}
	if !slices.Contains([]Owner{DirectoryOwner, ContainerUser, ArchiveOwner, NonRootUser}, r.Write.Owner) {
		return fmt.Errorf("unknown owner %q", r.Write.Owner)
	}
	return nil
}

// StatOptions are the options of Stat.
type StatOptions struct {
	// Follow describes the target of a path that ends in a symlink.
	Follow bool `json:"follow,omitempty"`
	// NoDigest omits the SHA-256, so that no file is read.
	NoDigest bool `json:"noDigest,omitempty"`
}

// WriteOptions are the options of Write.
type WriteOptions struct {
	// Owner applies as far as the operation has the permission to change owners.
	Owner Owner `json:"owner,omitempty"`
	// KeepAttributes keeps the owner and the mode of each file that is replaced, and of each existing directory.
	KeepAttributes bool `json:"keepAttributes,omitempty"`
	// InPlace overwrites existing files without changing their inodes, which is not atomic. A mount point is always
	// overwritten in place.
	InPlace bool `json:"inPlace,omitempty"`
}

// Owner selects the UID and GID of what Write creates.
type Owner string

const (
	// DirectoryOwner is the owner of the directory that receives the entry.
	DirectoryOwner Owner = ""
	// ContainerUser is the user with which the container has started.
	ContainerUser Owner = "container"
	// ArchiveOwner is the numeric owner in the archive.
	ArchiveOwner Owner = "archive"
	// NonRootUser is ContainerUser, or ArchiveOwner in a container that runs as root.
	NonRootUser Owner = "non-root"
)

// Type is what a path names.
type Type string

// The types of paths. Special is a device, a socket or a named pipe.
const (
	Missing   Type = "missing"
	File      Type = "file"
	Directory Type = "directory"
	Symlink   Type = "symlink"
	Special   Type = "special"
)

// Info describes a path.
type Info struct {
	Type Type `json:"type"`
	// Resolved is the absolute path after the symlinks that were followed.
	Resolved string `json:"resolved"`
	// Mode has only the permission bits.
	Mode fs.FileMode `json:"mode,omitempty"`
	// UID and GID are those that the container sees.
	UID int `json:"uid,omitempty"`
	GID int `json:"gid,omitempty"`
	// Size, in bytes, and SHA256, in hexadecimal, are set for a File.
	Size   int64  `json:"size,omitempty"`
	SHA256 string `json:"sha256,omitempty"`
	// Target is set for a Symlink.
	Target string `json:"target,omitempty"`
}
