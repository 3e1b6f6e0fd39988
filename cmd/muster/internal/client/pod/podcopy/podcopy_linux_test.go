package podcopy_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles/filestest"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podcopy"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// runHere makes this machine the container.
func runHere(ctx context.Context, command []string, s podexec.Streams) error {
	c := exec.CommandContext(ctx, command[0], command[1:]...)
	c.Stdin, c.Stdout, c.Stderr = s.In, s.Out, s.Err
	err := c.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return podexec.ExitStatus(exit.ExitCode())
	}
	return err
}

func shell(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", "cd "+dir+"; "+script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func fixture(t *testing.T) string {
	dir := t.TempDir()
	shell(t, dir, "mkdir -p d to/dir; echo x >f; echo x >d/a; ln -s f l; ln -s d dl; : >to/old; ln -s to/old ol")
	return dir + "/"
}

const listCopies = `cd to; find . ! -type d ! -empty -printf '%y:%P\n' | sort`

// withoutAgent is a container whose files the agent cannot reach.
func withoutAgent(ctx context.Context, command []string, s podexec.Streams) error {
	if agentexec.IsRequest(command) {
		return podexec.ExitStatus(agentexec.Unsupported)
	}
	return runHere(ctx, command, s)
}

func TestPathRules(t *testing.T) {
	t.Run("agent", func(t *testing.T) { testPathRules(t, podcopy.Copier{Run: filestest.Directory(t, "/").Run}) })
	t.Run("tar", func(t *testing.T) { testPathRules(t, podcopy.Copier{Run: withoutAgent}) })
}

func testPathRules(t *testing.T, c podcopy.Copier) {
	for arguments, want := range map[string]string{
		"f to/new": "f:new", "f to/old": "f:old", "f to/dir": "f:dir/f", "f ol": "f:old",
		"d to/new": "f:new/a", "d to/new/": "f:new/a", "d/ to/dir": "f:dir/d/a", "d/. to/dir": "f:dir/a", "d/. to/new": "f:new/a",
		"l to": "l:l", "l to -L": "f:l", "dl to": "l:dl", "dl/ to": "f:dl/a",
		"f to/new/": "", "f to/no/new": "", "d to/old": "", "f/ to": "", "none to": "",
	} {
		words := strings.Fields(arguments)
		c.FollowLink = len(words) > 2
		for name, transfer := range map[string]func(context.Context, string, string) error{"upload": c.Upload, "download": c.Download} {
			dir := fixture(t)
			err := transfer(t.Context(), dir+words[0], dir+words[1])
			if got := shell(t, dir, listCopies); got != want || (err != nil) != (want == "") {
				t.Errorf("%s %s: %q, %v; want %q", name, arguments, got, err, want)
			}
		}
	}
}

func TestUploadOfAnArchive(t *testing.T) {
	for _, flags := range []string{"-cf", "-czf"} {
		dir := fixture(t)
		archive, err := exec.Command("tar", "-C", dir, flags, "-", "d").Output()
		if err != nil {
			t.Fatal(err)
		}
		c := podcopy.Copier{Run: filestest.Directory(t, "/").Run, In: bytes.NewReader(archive)}
		err = c.Upload(t.Context(), podcopy.Stream, dir+"to")
		if got := shell(t, dir, listCopies); err != nil || got != "f:d/a" {
			t.Errorf("tar %s: %q, %v", flags, got, err)
		}
	}
}

func TestDownloadStaysInTheDestination(t *testing.T) {
	top := tar.Header{Name: "./", Typeflag: tar.TypeDir}
	up := tar.Header{Name: "up", Typeflag: tar.TypeSymlink, Linkname: ".."}
	for name, entries := range map[string][]tar.Header{
		"parent":               {top, {Name: "../escaped"}},
		"symlink":              {top, up, {Name: "up/escaped"}},
		"symlink as directory": {top, up, {Name: "up", Typeflag: tar.TypeDir}, {Name: "up/escaped"}},
		"symlink at the top":   {{Name: ".", Typeflag: tar.TypeSymlink, Linkname: "dir"}, {Name: "escaped"}},
		"hard link":            {top, up, {Name: "escaped", Typeflag: tar.TypeLink, Linkname: "up/old"}},
	} {
		c := podcopy.Copier{NeedsTar: true, Run: func(ctx context.Context, command []string, s podexec.Streams) error {
			if command[0] != "tar" {
				return runHere(ctx, command, s)
			}
			archive := tar.NewWriter(s.Out)
			for _, h := range entries {
				if err := archive.WriteHeader(&h); err != nil {
					return err
				}
			}
			return archive.Close()
		}}
		dir := fixture(t)
		err := c.Download(t.Context(), dir+"d", dir+"to/new")
		if found := shell(t, dir, "find . -name escaped"); found != "" || err == nil {
			t.Errorf("%s: found %q, error %v", name, found, err)
		}
	}
}
