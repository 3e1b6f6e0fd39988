// Package archive converts between trees and tar archives.
package archive

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/linux/filetree"
)

const (
	blockSize = 512
	// bufferSize is how much of a file is copied at a time.
	bufferSize = 256 << 10
)

// Level is a Pod Security level. A transfer does only what a pod of that level could do. An unknown level is
// treated as Restricted.
type Level string

// The levels.
const (
	// Restricted omits what Baseline omits, and also file capabilities and the setuid and setgid bits of files.
	Restricted Level = "restricted"
	// Baseline omits device files, and the attributes that need CAP_SYS_ADMIN.
	Baseline Level = "baseline"
	// Privileged keeps everything.
	Privileged Level = "privileged"

	// RootDirectory is Baseline for an export into a directory by root.
	RootDirectory Level = "root's directory"
	// UserDirectory is Restricted for an export into a directory by another user, who then owns all files.
	UserDirectory Level = "user's directory"
)

// Summary describes a complete archive.
type Summary struct {
	// Files counts the entries other than the root, and Bytes is the total length of the regular files.
	Files, Bytes int64
	// Space is Unpack's estimate of the files' disk space.
	Space int64

	omitted map[string]omission // by description
}

type omission struct {
	first string
	count int
}

// Warnings describes what was omitted.
func (s Summary) Warnings() []string {
	var warnings []string
	for _, what := range slices.Sorted(maps.Keys(s.omitted)) {
		o := s.omitted[what]
		text := fmt.Sprintf("omitted %s: %.200q", what, o.first)
		if o.count > 1 {
			text += fmt.Sprintf(" and %d more", o.count-1)
		}
		warnings = append(warnings, text)
	}
	return warnings
}

func (s *Summary) count(e filetree.Entry) {
	if e.Path != filetree.Root {
		s.Files++
	}
	if e.HasContent() {
		s.Bytes += e.Size
	}
}

func (s *Summary) omit(what, path string) {
	if s.omitted == nil {
		s.omitted = map[string]omission{}
	}
	o := s.omitted[what]
	if o.count == 0 {
		o.first = path
	}
	o.count++
	s.omitted[what] = o
}

// admit removes from an entry what the level does not allow, and reports whether the entry may be created.
func (l Level) admit(e *filetree.Entry, s *Summary) bool {
	if e.Mode&fs.ModeDevice != 0 && l != Privileged {
		s.omit(l.forbids("device files"), e.Path)
		return false
	}
	const setID = fs.ModeSetuid | fs.ModeSetgid
	if !e.Mode.IsDir() && e.Mode&setID != 0 && !l.allowsRoot() {
		s.omit(l.forbids("setuid and setgid bits"), e.Path)
		e.Mode &^= setID
	}
	e.Xattrs = slices.DeleteFunc(e.Xattrs, func(x filetree.Xattr) bool {
		what := l.rejects(x.Name, e.Mode)
		if what != "" {
			s.omit(what, e.Path)
		}
		return what != "" || ofMachine(x.Name)
	})
	return true
}

func (l Level) allowsRoot() bool { return l == Baseline || l == Privileged || l == RootDirectory }

// forbids adds the reason to the description of an omission.
func (l Level) forbids(what string) string {
	if l == RootDirectory || l == UserDirectory {
		return what + " (export to an archive to keep them)"
	}
	return what + " (the namespace's Pod Security level is " + string(l) + ")"
}

// rejects describes an extended attribute if it must not be set.
func (l Level) rejects(name string, mode fs.FileMode) string {
	namespace, _, _ := strings.Cut(name, ".")
	switch {
	case ofMachine(name):
	case name == "security.capability":
		if !l.allowsRoot() {
			return l.forbids("file capabilities")
		}
	case namespace == "trusted", namespace == "security":
		if l != Privileged {
			return l.forbids("trusted.* and security.* attributes")
		}
	case name == accessACL && mode.Type() != fs.ModeSymlink:
	case name == defaultACL && mode.IsDir():
	case namespace == "user" && (mode.IsRegular() || mode.IsDir()):
	default:
		return "extended attributes that Linux does not support"
	}
	return ""
}

const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
)

// ofMachine reports whether an attribute has a meaning only on the machine that set it.
func ofMachine(name string) bool {
	return name == "security.selinux" || strings.HasPrefix(name, "btrfs.")
}
