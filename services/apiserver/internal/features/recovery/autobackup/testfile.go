package autobackup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// leftoverAge is the age at which a test file belongs to no running test.
const leftoverAge = time.Hour

// testFile is the name of a file that tests a destination. The name is also its content.
type testFile string

var testFileForm = regexp.MustCompile(`^muster-test-(\d+)-[A-Z0-9]+$`)

func newTestFile() testFile {
	return testFile(fmt.Sprintf("muster-test-%d-%s", time.Now().Unix(), rand.Text()))
}

// isLeftover reports whether a file is from a test that was killed.
func isLeftover(name string) bool {
	parts := testFileForm.FindStringSubmatch(name)
	if parts == nil {
		return false
	}
	created, err := strconv.ParseInt(parts[1], 10, 64)
	return err == nil && time.Since(time.Unix(created, 0)) > leftoverAge
}

func (f testFile) write(ctx context.Context, to storage.Storage) error {
	err := to.Put(ctx, string(f), func(w io.Writer) error {
		_, err := io.WriteString(w, string(f))
		return err
	})
	if err != nil {
		return fmt.Errorf("write a file: %w", err)
	}
	return nil
}

func (f testFile) read(ctx context.Context, from storage.Storage) error {
	file, err := from.Open(ctx, string(f))
	if err != nil {
		return fmt.Errorf("read a file: %w", err)
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, int64(len(f))+1))
	if err == nil && string(content) != string(f) {
		err = errors.New("the content differs from what was written")
	}
	if err != nil {
		return fmt.Errorf("read a file: %w", err)
	}
	return nil
}

// find checks that the destination lists the file, and removes the leftovers of earlier tests.
func (f testFile) find(ctx context.Context, in storage.Storage) error {
	files, err := in.List(ctx, testFileForm.MatchString)
	if err != nil {
		return fmt.Errorf("list the files: %w", err)
	}
	for _, other := range files {
		if isLeftover(other.Name) {
			_ = in.Remove(ctx, other.Name) // The test reports its own deletion.
		}
	}
	if !slices.ContainsFunc(files, func(listed storage.File) bool { return listed.Name == string(f) }) {
		return errors.New("list the files: a file that was just written is missing")
	}
	return nil
}

func (f testFile) remove(ctx context.Context, from storage.Storage) error {
	if err := from.Remove(ctx, string(f)); err != nil {
		return fmt.Errorf("delete a file: %w", err)
	}
	return nil
}

// exercise performs each operation that backups need.
func (f testFile) exercise(ctx context.Context, in storage.Storage) error {
	if err := f.write(ctx, in); err != nil {
		return err
	}
	return errors.Join(f.read(ctx, in), f.find(ctx, in), f.remove(ctx, in))
}

// bounded limits an operation to probeTimeout, also on a network share whose system calls hang.
func bounded(ctx context.Context, in storage.Storage, operation func(context.Context, storage.Storage) error) error {
	silent := fmt.Errorf("no response within %v: check that the destination is running, and that no firewall blocks the server", probeTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, silent)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- operation(ctx, in) }()
	select {
	case err := <-done:
		if ctx.Err() == nil {
			return err
		}
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// TestDestination implements BackupService.
func (s *Service) TestDestination(ctx context.Context, r *backupv1.TestDestinationRequest) (*backupv1.TestDestinationResponse, error) {
	_, opened, err := parseDestination(r.GetDestination())
	if err != nil {
		return nil, err
	}
	if !testFileForm.MatchString(r.GetMarker()) {
		return nil, status.Error(codes.InvalidArgument, "the marker is not the name of a test file")
	}
	out := &backupv1.TestDestinationResponse{}
	err = bounded(ctx, opened, func(ctx context.Context, in storage.Storage) error {
		if err := newTestFile().exercise(ctx, in); err != nil {
			return err
		}
		out.Shared = testFile(r.GetMarker()).read(ctx, in) == nil
		out.OnDataDisk = s.onDataDisk(ctx, in)
		return nil
	})
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, oneLine(err))
	}
	return out, nil
}
