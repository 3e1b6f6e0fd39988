package containerfiles_test

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/containerfiles/filestest"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// container is a root directory that has a sibling, ../outside.
type container struct {
	*testing.T
	containerfiles.Files
	dir string
}

func newContainer(t *testing.T, script string) container {
	c := container{T: t, dir: t.TempDir()}
	c.shell("mkdir root outside; echo host >outside/file; cd root; " + script)
	c.dir += "/root"
	c.Files = filestest.Directory(t, c.dir)
	return c
}

func (c container) shell(script string) string {
	c.Helper()
	command := exec.CommandContext(c.Context(), "sh", "-ec", "umask 022; "+script)
	command.Dir = c.dir
	out, err := command.CombinedOutput()
	if err != nil {
		c.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func (c container) expect(script, want string) {
	c.Helper()
	if got := c.shell(script); got != want {
		c.Errorf("%s: got %q, want %q", script, got, want)
	}
}

func (c container) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c container) fails(err error, want string) {
	c.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		c.Errorf("got %v, want %q", err, want)
	}
}

// archive gives each regular file the content "new".
func archive(entries ...tar.Header) *bytes.Buffer {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range entries {
		if h.Typeflag == 0 {
			h.Size = 3
		}
		_ = w.WriteHeader(&h)
		_, _ = io.WriteString(w, "new") // Other types reject content.
	}
	_ = w.Close()
	return &b
}

func file(name string) tar.Header { return tar.Header{Name: name, Mode: 0o644} }

func TestStat(t *testing.T) {
	c := newContainer(t, "mkdir d; printf abc >d/f; chmod 640 d/f; ln -s /d l; ln -s d/new dangling; ln -s loop loop; mkfifo pipe")
	infos, err := c.Stat(t.Context(), []string{"/l/f", "/l", "/none/f", "/d/f/g", "/pipe"}, agentexec.StatOptions{})
	c.must(err)
	for i, want := range []agentexec.Type{agentexec.File, agentexec.Symlink, agentexec.Missing, agentexec.Missing, agentexec.Special} {
		if infos[i].Type != want {
			t.Errorf("got %+v, want the type %s", infos[i], want)
		}
	}
	if f := infos[0]; f.Resolved != "/d/f" || f.Mode != 0o640 || f.Size != 3 || !strings.HasPrefix(f.SHA256, "ba7816bf") {
		t.Errorf("got %+v", f)
	}
	infos, err = c.Stat(t.Context(), []string{"/l", "/dangling"}, agentexec.StatOptions{Follow: true})
	if err != nil || infos[0].Type != agentexec.Directory || infos[1].Resolved != "/d/new" {
		t.Errorf("got %+v, %v", infos, err)
	}
	_, err = c.Stat(t.Context(), []string{"/loop/f"}, agentexec.StatOptions{})
	c.fails(err, "too many levels of symbolic links")
}

func TestReadAndWriteKeepATree(t *testing.T) {
	c := newContainer(t, `mkdir -p from/d to; echo x >from/d/f; ln from/d/f from/hard; ln -s d/f from/l; mkfifo from/pipe
		chmod 750 from/d; chmod 4711 from/d/f; touch -d @1000 from/d/f from/d`)
	var b bytes.Buffer
	c.must(c.Read(t.Context(), "/from", &b))
	c.must(c.Write(t.Context(), "/to", &b, agentexec.WriteOptions{}))
	c.expect("cd to; ls -A; stat -c '%a %Y' d d/f; stat -c %h hard; readlink l; cat l", "d hard l 750 1000 4711 1000 2 d/f x")
}

func TestWriteOptions(t *testing.T) {
	for options, want := range map[agentexec.WriteOptions]string{
		{}:                     "new previous 644",
		{KeepAttributes: true}: "new previous 600",
		{InPlace: true}:        "new new 644",
	} {
		c := newContainer(t, "echo previous >f; chmod 600 f; ln f opened")
		c.must(c.Write(t.Context(), "/", archive(file("f"), file("a/b/c")), options))
		c.expect("cat f; echo; cat opened; echo; stat -c %a f", want)
		c.expect("ls -A; stat -c %a a/b; cat a/b/c", "a f opened 755 new")
	}
}

func TestFailedWriteKeepsTheFiles(t *testing.T) {
	c := newContainer(t, "echo previous >f; mkdir d; mkfifo pipe")
	for _, options := range []agentexec.WriteOptions{{}, {InPlace: true}} {
		c.fails(c.Write(t.Context(), "/", io.LimitReader(archive(file("f")), 513), options), "unexpected EOF")
	}
	for want, entry := range map[string]tar.Header{
		"write /d: a directory and a file": file("d"),
		"write /f: a directory and a file": {Name: "f", Typeflag: tar.TypeDir},
		"pipes cannot be replaced":         file("pipe"),
		"outside the destination":          file("../outside/file"),
	} {
		c.fails(c.Write(t.Context(), "/", archive(entry), agentexec.WriteOptions{}), want)
	}
	c.expect("ls -A; cat f ../outside/file", "d f pipe previous host")
}

func TestRemove(t *testing.T) {
	c := newContainer(t, "mkdir empty full; touch empty/f full/kept f; ln -s full l")
	c.must(c.Remove(t.Context(), []string{"/empty/f", "/empty", "/full", "/l", "/none/f"}))
	command := agentexec.Request{Files: &agentexec.FileRequest{Operation: agentexec.Remove}}.Encode()
	truncated := podexec.Streams{In: strings.NewReader("/f"), Out: io.Discard, Err: io.Discard}
	c.fails(c.Files.Run(t.Context(), command, truncated), "status 1")
	c.expect("find . -mindepth 1 | sort", "./f ./full ./full/kept")
}

func TestSymlinksStayInTheRoot(t *testing.T) {
	c := newContainer(t, `ln -s ../outside relative; ln -s "$PWD/../outside" absolute`)
	for _, dir := range []string{"/relative", "/absolute", "/../outside"} {
		c.fails(c.Read(t.Context(), dir+"/file", io.Discard), "no such file")
		c.fails(c.Write(t.Context(), dir, archive(file("file")), agentexec.WriteOptions{}), "no such file")
		c.must(c.Remove(t.Context(), []string{dir + "/file"}))
	}
	link := tar.Header{Name: "hard", Typeflag: tar.TypeLink, Linkname: "relative/file"}
	c.fails(c.Write(t.Context(), "/", archive(link), agentexec.WriteOptions{}), "no such file")
	c.shell("mkdir outside; ln -s ../outside/file last")
	c.must(c.Write(t.Context(), "/", archive(file("relative/file"), file("last")), agentexec.WriteOptions{InPlace: true}))
	c.expect("cat ../outside/file outside/file last", "host newnew")
}

func TestChangingSymlinkStaysInTheRoot(t *testing.T) {
	c := newContainer(t, "mkdir d; ln -s ../outside l")
	ctx, stop := context.WithCancel(t.Context())
	var swapping sync.WaitGroup
	swapping.Go(func() {
		for ctx.Err() == nil {
			_ = unix.Renameat2(unix.AT_FDCWD, c.dir+"/d", unix.AT_FDCWD, c.dir+"/l", unix.RENAME_EXCHANGE)
		}
	})
	for range 300 { // An operation fails if it meets the symlink.
		_ = c.Write(ctx, "/", archive(file("d/added")), agentexec.WriteOptions{})
		_ = c.Remove(ctx, []string{"/d/file"})
	}
	stop()
	swapping.Wait()
	c.expect("ls -A ../outside", "file")
}
