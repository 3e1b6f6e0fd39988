// Package writer is the logging process that containerd starts for each container. It writes the log in the
// CRI format and rotates it. It runs until the container's output is closed, independently of the agent and
// containerd.
//
// The process runs from an init function, and pays for every package of the binary that is initialized
// earlier. Importing net, net/url, log/slog, path/filepath, runtime/debug or another module, even indirectly,
// adds up to hundreds of those.
package writer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/musterhq/muster/agent/logs/console"
)

// The descriptors that containerd's shim hands to a logging process.
const (
	stdoutFD = 3
	stderrFD = 4
	readyFD  = 5
)

// Config sets a log's path and size limits.
type Config struct {
	Path string
	// MaxBytes of one file and MaxFiles in all, as kubelet's containerLogMaxSize
	// and containerLogMaxFiles; 10 MiB and 5 when zero.
	MaxBytes int64
	MaxFiles int
	// Console is the directory of the attach socket; none if empty.
	Console string
	// Losses is the named pipe for reports of dropped lines; none if empty.
	Losses string
}

// Arg is the configuration as one argument of the subcommand: containerd passes
// several in any order. The format is that of a URL's query.
func (c Config) Arg() string {
	escape := strings.NewReplacer("%", "%25", "&", "%26", "+", "%2B", ";", "%3B").Replace
	return "console=" + escape(c.Console) + "&losses=" + escape(c.Losses) + "&path=" + escape(c.Path)
}

// Parse parses the result of Arg, or a plain path.
func Parse(arg string) (Config, error) {
	if strings.HasPrefix(arg, "/") {
		return Config{Path: arg}, nil
	}
	values := map[string]string{}
	for pair := range strings.SplitSeq(arg, "&") {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = unescape(value)
	}
	if values["path"] == "" {
		return Config{}, fmt.Errorf("container log: no path in %q", arg)
	}
	return Config{Path: values["path"], Console: values["console"], Losses: values["losses"]}, nil
}

// unescape decodes a value of a URL's query. An invalid value is empty.
func unescape(value string) string {
	parts := strings.Split(strings.ReplaceAll(value, "+", " "), "%")
	out := []byte(parts[0])
	for _, part := range parts[1:] {
		if len(part) < 2 {
			return ""
		}
		b, err := strconv.ParseUint(part[:2], 16, 8)
		if err != nil {
			return ""
		}
		out = append(append(out, byte(b)), part[2:]...)
	}
	return string(out)
}

// Main is the hidden subcommand: it copies the inherited descriptors to the log
// until both have ended.
func Main(cfg Config) error {
	// One of these runs for every container: it should stay small.
	runtime.GOMAXPROCS(1)
	// The shim sends SIGTERM when the container exits, but the pipes must still be drained. Their EOF ends
	// this process.
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	ready := os.NewFile(readyFD, "ready")
	if ready == nil {
		return errors.New("write container log: no ready descriptor; this command is for containerd")
	}
	return Run(cfg, os.NewFile(stdoutFD, "stdout"), os.NewFile(stderrFD, "stderr"), func() error {
		if _, err := ready.Write([]byte{0}); err != nil {
			return fmt.Errorf("signal readiness to containerd: %w", err)
		}
		return ready.Close()
	})
}

// Run copies both streams to the log until they end. It calls ready once it can write.
func Run(cfg Config, stdout, stderr io.Reader, ready func() error) (err error) {
	f := newFile(cfg)
	defer func() { err = errors.Join(err, f.Close()) }()
	if cfg.Console != "" {
		h, err := openHub(cfg.Console)
		if err != nil {
			return err
		}
		defer h.close()
		stdout, stderr = h.tee(stdout, console.Output), h.tee(stderr, console.Errors)
	}
	if err := ready(); err != nil {
		return err
	}
	// During init, the calling goroutine is locked to its thread, so copying on it would switch threads for each read.
	done := make(chan error)
	go func() { done <- f.copy(stdout, "stdout") }()
	go func() { done <- f.copy(stderr, "stderr") }()
	return errors.Join(<-done, <-done)
}
