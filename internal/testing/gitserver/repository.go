package gitserver

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Files has contents by slash-separated path.
type Files map[string]string

// Repository is a served repository with a work tree. Clients see each change of a ref immediately, as after a push.
// Only one goroutine may use it at a time.
type Repository struct {
	// Dir is the work tree, and GitDir is the served directory.
	Dir, GitDir string

	server *Server
	name   string
}

// Repository creates an empty repository whose default branch is main. The flags are those of `git init`.
func (s *Server) Repository(name string, flags ...string) *Repository {
	s.t.Helper()
	r := &Repository{Dir: s.t.TempDir(), GitDir: filepath.Join(s.directory, name+".git"), server: s, name: name + ".git"}
	r.Git(append([]string{"init", "--initial-branch=main", "--template="}, flags...)...)
	return r
}

// HTTPURL needs no credentials.
func (r *Repository) HTTPURL() string {
	return "http://" + r.server.httpAddress + "/" + r.name
}

// HTTPSURL needs Username, and the server's Token and CA.
func (r *Repository) HTTPSURL() string {
	return "https://" + r.server.httpsAddress + "/" + r.name
}

// ProxiedURL is like HTTPSURL, but is reachable only through Server.Proxy.
func (r *Repository) ProxiedURL() string {
	return "https://" + proxiedHost + "/" + r.name
}

// GitURL needs no credentials.
func (r *Repository) GitURL() string {
	return "git://" + r.server.daemonAddress + "/" + r.name
}

// SSHURL needs a key that Server.Authorize has accepted. The test needs root and `make debian-sshd`.
func (r *Repository) SSHURL() string {
	return "ssh://git@" + r.server.sshAddress() + "/~/" + r.name
}

// Write changes files for the next commit.
func (r *Repository) Write(files Files) {
	for name, content := range files {
		r.server.must(os.WriteFile(r.prepare(name), []byte(content), 0o644))
	}
}

// Symlink creates a symlink for the next commit.
func (r *Repository) Symlink(name, target string) {
	r.server.must(os.Symlink(target, r.prepare(name)))
}

// Submodule creates a submodule for the next commit.
func (r *Repository) Submodule(name string) {
	r.server.must(os.Mkdir(r.prepare(name), 0o755))
	r.Git("update-index", "--add", "--cacheinfo", "160000", strings.Repeat("1", 40), name)
}

// Remove deletes files or directories for the next commit.
func (r *Repository) Remove(names ...string) {
	for _, name := range names {
		r.server.must(os.RemoveAll(filepath.Join(r.Dir, name)))
	}
}

func (r *Repository) prepare(name string) string {
	r.Remove(name)
	path := filepath.Join(r.Dir, name)
	r.server.must(os.MkdirAll(filepath.Dir(path), 0o755))
	return path
}

// Commit writes files, commits all changes to the current branch, and returns the commit's ID.
func (r *Repository) Commit(message string, files Files) string {
	r.server.t.Helper()
	r.Write(files)
	r.Git("add", "--all", "--force")
	r.Git("commit", "--quiet", "--allow-empty", "--message", message)
	return r.Git("rev-parse", "HEAD")
}

// ForcePush is like Commit, but the commit replaces the branch's whole history.
func (r *Repository) ForcePush(message string, files Files) string {
	r.server.t.Helper()
	r.Write(files)
	r.Git("add", "--all", "--force")
	tree := r.Git("write-tree")
	commit := r.Git("commit-tree", "-m", message, tree)
	r.Git("update-ref", "HEAD", commit)
	return commit
}

// Git runs a command that must succeed, and returns its trimmed output.
func (r *Repository) Git(args ...string) string {
	r.server.t.Helper()
	return r.Pipe("", args...)
}

// Pipe is Git with standard input.
func (r *Repository) Pipe(stdin string, args ...string) string {
	r.server.t.Helper()
	var stderr strings.Builder
	// Background maintenance would outlive the test.
	command := exec.Command("git", append([]string{"-c", "maintenance.auto=false"}, args...)...)
	command.Dir = r.Dir
	command.Env = append(environment(), "GIT_DIR="+r.GitDir, "GIT_WORK_TREE="+r.Dir)
	command.Stdin = strings.NewReader(stdin)
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		r.server.t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out))
}
