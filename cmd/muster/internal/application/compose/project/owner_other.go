//go:build !linux

package project

import "io/fs"

func ownerOf(fs.FileInfo) string { return "" }
