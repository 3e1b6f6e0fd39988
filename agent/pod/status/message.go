package status

import (
	"bytes"
	"context"
	"io"
	"os"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/secrets"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/text/clip"
)

// Kubelet's limits for termination messages, in bytes and lines.
const (
	maxMessage        = 4096
	maxMessageFromLog = 2048
	messageLogLines   = 80
	// maxMessages is shared by all containers of a pod.
	maxMessages = 12 << 10
)

// redactionMargin is how many more bytes are read, so that a value is redacted before a limit cuts it.
const redactionMargin = 4096

// minWaitingMessage is the lowest limit for the message of a waiting container. Kubelet has no limit. Ours
// keeps an error that quotes a command or a registry response from making the status too large.
const minWaitingMessage = 1024

// terminationMessage returns the end of the container's termination message file or, with
// FallbackToLogsOnError, the end of its log. The container controls the size of both, so the reads are
// bounded. The file of a container that has succeeded and does not run again is a result, which programs such as Tekton read,
// and is not redacted.
func terminationMessage(file string, spec *corev1.PodSpec, c *corev1.Container, r runtime.Container, values *secrets.Set) string {
	text, err := readEnd(file, redactionMargin+maxMessage)
	if err == nil && len(text) > 0 {
		if r.ExitCode != 0 || podspec.RunsAgain(spec, c, 0) {
			text = []byte(values.Redact(string(text)))
		}
		return valid(text[max(0, len(text)-maxMessage):])
	}
	if c.TerminationMessagePolicy != corev1.TerminationMessageFallbackToLogsOnError || r.ExitCode == 0 {
		return ""
	}
	end := &tail{max: redactionMargin + maxMessageFromLog}
	lines := int64(messageLogLines)
	if err := logs.Read(context.Background(), r.LogPath, logs.Options{Tail: &lines}, nil, end); err != nil {
		return ""
	}
	text = []byte(values.Redact(string(end.buf)))
	return valid(text[max(0, len(text)-maxMessageFromLog):])
}

// readEnd returns the last n bytes of a file.
func readEnd(name string, n int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, max(0, size-n), n))
}

// tail is a writer that keeps the last bytes written to it.
type tail struct {
	max int
	buf []byte
}

func (t *tail) Write(b []byte) (int, error) {
	n := len(b)
	b = b[max(0, n-t.max):]
	t.buf = append(t.buf[max(0, len(t.buf)+len(b)-t.max):], b...)
	return n, nil
}

// valid converts the tail of a text, which may begin inside a character, to valid UTF-8.
func valid(b []byte) string {
	for i := 0; i < min(len(b), utf8.UTFMax-1); i++ {
		if utf8.RuneStart(b[i]) {
			b = b[i:]
			break
		}
	}
	return string(bytes.ToValidUTF8(b, []byte("\uFFFD")))
}

// shareMessages redacts the messages of the containers, and bounds them all together, as kubelet does, so
// that the status can always be written.
func shareMessages(spec *corev1.PodSpec, s *corev1.PodStatus, values *secrets.Set) {
	share := maxMessages / max(1, len(spec.Containers)+len(spec.InitContainers)+len(spec.EphemeralContainers))
	for _, list := range [][]corev1.ContainerStatus{s.InitContainerStatuses, s.ContainerStatuses, s.EphemeralContainerStatuses} {
		for i := range list {
			for _, state := range []*corev1.ContainerState{&list[i].State, &list[i].LastTerminationState} {
				if t := state.Terminated; t != nil {
					if t.ExitCode != 0 {
						t.Message = values.Redact(t.Message)
					}
					t.Message = clip.Bytes(t.Message, share)
				}
				if w := state.Waiting; w != nil {
					w.Message = clip.Bytes(values.Redact(w.Message), max(share, minWaitingMessage))
				}
			}
		}
	}
}

// Truncate limits an error to the length of a termination message.
func Truncate(message string) string { return clip.Bytes(message, maxMessage) }
