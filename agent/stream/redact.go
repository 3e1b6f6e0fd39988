package stream

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/musterhq/muster/agent/runtime"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// runRedacted is run for a command whose output is quoted in a message. It sends the end of the output afterwards.
func (s *Server) runRedacted(ctx context.Context, podUID, containerID string, start *agentv1.ExecStart, streams runtime.Streams) (int, error) {
	client := streams.Stdout
	output := &lastLines{}
	streams.Stdout, streams.Stderr = output, output
	code, err := s.run(ctx, podUID, containerID, start, streams)
	if client == nil {
		return code, err
	}
	_, sendErr := io.WriteString(client, s.Redact(podUID, output.String()))
	return code, errors.Join(err, sendErr)
}

// lastLines keeps at most one chunk of output. It drops whole lines, because a part of a value would not be recognized.
type lastLines struct {
	mu   sync.Mutex
	text []byte
	// isCut is true if text begins within a line.
	isCut bool
}

func (l *lastLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, p...)
	if excess := len(l.text) - chunk; excess > 0 {
		l.text, l.isCut = l.text[excess:], true
	}
	return len(p), nil
}

func (l *lastLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isCut {
		return string(l.text)
	}
	_, whole, _ := bytes.Cut(l.text, []byte("\n"))
	return string(whole)
}
