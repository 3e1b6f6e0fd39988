// Package storage implements backup destinations: a local directory or an S3 bucket. It treats files as
// opaque.
package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
)

// Config describes a destination.
type Config struct {
	// Location is a directory, or s3://BUCKET[/PREFIX].
	Location string
	S3       S3Config
	// Reserved is Directory.Reserved.
	Reserved func(dir string) int64
}

// File is a completely stored file.
type File struct {
	Name string
	// Size in bytes.
	Size int64
}

// Storage is a flat set of files. Its methods are safe for concurrent use, and block until they finish or ctx
// ends.
type Storage interface {
	// Put stores the output of write. The file appears only once it is complete and durable, and never if
	// write fails.
	Put(ctx context.Context, name string, write func(io.Writer) error) error
	// Open opens a file for reading.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the files whose names match.
	List(ctx context.Context, match func(name string) bool) ([]File, error)
	// Remove removes a file, if it is there.
	Remove(ctx context.Context, name string) error
	// Sweep removes the leftovers of interrupted Puts of matching files.
	Sweep(ctx context.Context, match func(name string) bool) error
	// Location returns the directory, or s3://BUCKET[/PREFIX].
	Location() string
	// Tree opens the destination for files with nested names. The caller closes it.
	Tree() (Tree, error)
}

// ErrStalled means that a destination stopped responding.
var ErrStalled = errors.New("the backup destination stalled")

// ErrFull means that a destination has no space for a file.
var ErrFull = errors.New("the backup destination is full")

// fullError is an error that matches ErrFull.
type fullError struct{ error }

func (e fullError) Unwrap() []error { return []error{e.error, ErrFull} }

const s3Scheme = "s3://"

// IsS3 reports whether a location or file is in a bucket.
func IsS3(location string) bool { return strings.HasPrefix(location, s3Scheme) }

// New validates a configuration, without any I/O.
func New(config Config) (Storage, error) {
	switch {
	case IsS3(config.Location):
		return newBucket(config)
	case strings.Contains(config.Location, "://"), strings.HasPrefix(strings.ToLower(config.Location), "s3:"):
		return nil, errors.New("the backup destination must be a directory or s3://BUCKET/PREFIX")
	case config.S3 != S3Config{}:
		return nil, fmt.Errorf("S3 settings are given, but %s is a local directory: specify a bucket as s3://BUCKET/PREFIX", config.Location)
	}
	dir, err := filepath.Abs(config.Location)
	if err != nil {
		return nil, err
	}
	return &Directory{Dir: dir, Free: Free, Reserved: config.Reserved}, nil
}
