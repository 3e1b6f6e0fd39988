package jsonrpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
)

const (
	typeJSON = "application/json"
	// maxRequest limits a request's body, and maxAnonymousRequest the body of a request without credentials.
	maxRequest, maxAnonymousRequest = 4 << 20, 64 << 10 // bytes
	// stallLimit is how long a client may take to send its request, or to read one message.
	stallLimit = 30 * time.Second
)

// call presents an HTTP request as a grpc.ServerStream.
type call struct {
	ctx     context.Context
	w       http.ResponseWriter
	r       *http.Request
	control *http.ResponseController
	streams bool
	started bool // The response's header has been sent.
}

func (c *call) Context() context.Context   { return c.ctx }
func (*call) SetHeader(metadata.MD) error  { return nil }
func (*call) SendHeader(metadata.MD) error { return nil }
func (*call) SetTrailer(metadata.MD)       {}

// RecvMsg decodes the request. An empty body is an empty message.
func (c *call) RecvMsg(message any) error {
	limit := maxRequest
	if _, ok := auth.BearerToken(http.Header{"Authorization": c.r.Header["Authorization"]}); !ok && (c.r.TLS == nil || len(c.r.TLS.PeerCertificates) == 0) {
		limit = maxAnonymousRequest
	}
	c.deadline(c.control.SetReadDeadline, stallLimit)
	body, err := io.ReadAll(io.LimitReader(c.r.Body, int64(limit)+1))
	if len(body) > limit {
		return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("limit is %d bytes", limit))
	}
	if err == nil && len(body) > 0 {
		// As in gRPC, a newer client may send fields that this server does not know.
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(body, message.(proto.Message))
	}
	if err != nil {
		return apierrors.NewBadRequest("invalid request body: " + err.Error())
	}
	c.deadline(c.control.SetReadDeadline, 0)
	return nil
}

// SendMsg writes a message as one line.
func (c *call) SendMsg(message any) error {
	line, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(message.(proto.Message))
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	return c.write(http.StatusOK, line)
}

// fail writes an error as the response, or as the last line of a stream.
func (c *call) fail(err error) {
	status := rpc.StatusOf(err)
	if line, err := json.Marshal(status); err == nil {
		_ = c.write(int(status.Code), line) // The client may have disconnected.
	}
}

func (c *call) write(code int, line []byte) error {
	c.deadline(c.control.SetWriteDeadline, stallLimit)
	if !c.started {
		c.started = true
		c.w.Header().Set("Content-Type", typeJSON)
		c.w.Header().Set("Cache-Control", "no-store")
		c.w.WriteHeader(code)
	}
	if _, err := c.w.Write(append(line, '\n')); err != nil || !c.streams {
		return err
	}
	defer c.deadline(c.control.SetWriteDeadline, 0)
	return c.control.Flush()
}

// deadline sets a deadline after a duration, or removes it for 0.
func (*call) deadline(set func(time.Time) error, after time.Duration) {
	var at time.Time
	if after > 0 {
		at = time.Now().Add(after)
	}
	_ = set(at) // A multiplexed stream has the deadlines of its WebSocket instead.
}

// WriteError responds to a request with an error, as a Kubernetes Status.
func WriteError(w http.ResponseWriter, err error) {
	(&call{w: w, control: http.NewResponseController(w)}).fail(err)
}
