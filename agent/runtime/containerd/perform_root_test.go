//go:build root

package containerd_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/agentexec"
)

// performer is a container of the user web, with the mounts /rw, /ro and /file.
type performer struct {
	*testing.T
	r       runtime.Runtime
	pod, id string
}

func newPerformer(t *testing.T, r runtime.Runtime, pod string, userNamespace bool) performer {
	dir := t.TempDir()
	must(t, os.Chmod(dir, 0o755))
	must(t, os.WriteFile(filepath.Join(dir, "private"), []byte("previous"), 0o600))
	ensure(t, r, runtime.SandboxConfig{PodUID: pod, UserNamespace: userNamespace})
	c := run(t, r, pod, runtime.ContainerConfig{Command: []string{"serve"}, User: &runtime.User{Name: "web"}, Mounts: []runtime.Mount{
		{Host: dir, Container: "/rw"},
		{Host: dir, Container: "/ro", ReadOnly: true},
		{Host: filepath.Join(dir, "private"), Container: "/file"},
	}})
	return performer{t, r, pod, c.ID}
}

// expect compares the status, followed by the output.
func (p performer) expect(request agentexec.Request, grant agentexec.Grant, in io.Reader, want string) {
	p.Helper()
	var out, errs bytes.Buffer
	code, err := p.r.Perform(p.Context(), p.pod, p.id, request, grant, runtime.Streams{Stdin: in, Stdout: &out, Stderr: &errs})
	if got := fmt.Sprintf("%d: %s%s", code, &errs, &out); err != nil || !strings.HasPrefix(got, want) {
		p.Errorf("pod %s, %s: got %q, %v, want %q", p.pod, request.Encode(), got, err, want)
	}
}

func fileRequest(operation agentexec.Operation, path string, o agentexec.WriteOptions) agentexec.Request {
	return agentexec.Request{Files: &agentexec.FileRequest{Operation: operation, Path: path, Write: o}}
}

func oneFile(name string) io.Reader {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	_ = w.WriteHeader(&tar.Header{Name: name, Mode: 0o640, Size: 3, Uid: 501, Gid: 20})
	_, _ = io.WriteString(w, "new")
	_ = w.Close()
	return &b
}

func shellAs(user, text string) agentexec.Request {
	return agentexec.Request{User: user, Command: []string{"sh", "-c", text}}
}

func TestPerform(t *testing.T) {
	r := startDaemon(t).runtime(t)
	importBusybox(t, r)
	for pod, userNamespace := range map[string]bool{"host-users": false, "own-users": true} {
		p := newPerformer(t, r, pod, userNamespace)
		p.testCommands()
		p.testFiles()
		p.testExit()
	}
}

func (p performer) testCommands() {
	root := agentexec.Grant{Root: true, OtherUsers: true}
	request := shellAs("root", "echo $(id -u) $A $PWD; exit 7")
	request.Env = []string{"A=b"}
	request.Directory = "/rw"
	p.expect(request, root, nil, "7: 0 b /rw\n")
	p.expect(request, agentexec.Grant{OtherUsers: true}, nil, "126: muster: --user root is denied")
	p.expect(shellAs("5", "busybox grep CapEff /proc/self/status"), root, nil, "0: CapEff:\t0000000000000000")
	p.expect(agentexec.Request{Command: []string{"missing"}, Detach: true}, root, nil, `127: muster: the container has no program "missing"`)
	p.expect(agentexec.Request{Command: []string{"sleep", "86400"}, Detach: true}, root, nil, "0: ")
}

func (p performer) testFiles() {
	root := agentexec.Grant{Root: true}
	var plain agentexec.WriteOptions
	write := func(dir string) agentexec.Request { return fileRequest(agentexec.Write, dir, plain) }
	p.expect(write("/rw"), agentexec.Grant{}, oneFile("f"), "1: write /rw/f: permission denied for user 1000")
	p.expect(fileRequest(agentexec.Read, "/file", plain), agentexec.Grant{}, nil, "1: read /file: permission denied")
	p.expect(write("/ro"), root, oneFile("private"), "1: write /ro/private: read-only file system")
	p.expect(write("/dev"), root, oneFile("null"), "1: write /dev/null: devices")
	p.expect(fileRequest(agentexec.Read, "/proc/1/environ", plain), root, nil, "1: read /proc/1/environ: the files of /proc")
	p.expect(fileRequest(agentexec.Remove, "", plain), root, strings.NewReader("/file\x00"), "1: remove /file: device or resource busy")

	p.expect(fileRequest(agentexec.Write, "/", agentexec.WriteOptions{KeepAttributes: true}), root, oneFile("file"), "0: ")
	p.expect(shellAs("0", "busybox stat -c %u:%a /file; cat /rw/private"), root, nil, "0: 0:600\nnew")
	for owner, want := range map[agentexec.Owner]string{
		agentexec.DirectoryOwner: "0:0", agentexec.ArchiveOwner: "501:20", agentexec.ContainerUser: "1000:1001", agentexec.NonRootUser: "1000:1001",
	} {
		p.expect(fileRequest(agentexec.Write, "/rw", agentexec.WriteOptions{Owner: owner}), root, oneFile("f"), "0: ")
		p.expect(shellAs("", "busybox stat -c %u:%g /rw/f"), root, nil, "0: "+want)
	}
}

// testExit checks that an operation whose client is silent ends with the container.
func (p performer) testExit() {
	in, silent := io.Pipe()
	defer silent.Close()
	go func() {
		_, _ = silent.Write([]byte("/"))
		_ = p.r.Stop(p.Context(), p.pod, p.id, time.Millisecond)
	}()
	p.expect(fileRequest(agentexec.Remove, "", agentexec.WriteOptions{}), agentexec.Grant{}, in, "1: the container has exited")
}
