// Package streams multiplexes watches and streaming RPCs over one WebSocket, because browsers open only six
// HTTP/1.1 connections to a host. Each stream is an ordinary request to the API's handler. Nothing is queued:
// a stream blocks while the client does not read, as it would on a dedicated connection.
package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/dashboard/jsonrpc"
)

const (
	// Path is where the WebSocket is served.
	Path     = "/muster/streams"
	protocol = "muster.streams.v1"

	maxStreams = 100      // of one connection
	maxRequest = 64 << 10 // bytes of a client's message
	maxLine    = 8 << 20  // bytes of a stream's message
	// interval is how often the server sends a heartbeat and authenticates the token again.
	interval = 5 * time.Second
	// stallLimit is how long a client may take to read a message.
	stallLimit = 30 * time.Second
)

// Handler serves the WebSocket. It accepts only bearer tokens, which another site cannot make a browser send.
type Handler struct {
	// API serves the streams' requests.
	API http.Handler
	// Verify returns an error if a bearer token is not valid.
	Verify func(ctx context.Context, token string) error
}

// request is a message of the client.
type request struct {
	ID     uint64          `json:"id"`
	Cancel bool            `json:"cancel"`
	Method string          `json:"method"`
	Path   string          `json:"path"`
	Body   json.RawMessage `json:"body"`
}

// frame is a message of the server. The zero value is the heartbeat.
type frame struct {
	ID    uint64          `json:"id,omitempty"`
	Data  json.RawMessage `json:"data,omitempty"`
	End   bool            `json:"end,omitempty"`
	Error *metav1.Status  `json:"error,omitempty"`
}

// socket is one connection.
type socket struct {
	Handler
	opener  *http.Request
	token   string
	conn    *websocket.Conn
	close   context.CancelCauseFunc
	running sync.WaitGroup
	writing chan struct{} // a lock that streams get in order of arrival

	mu      sync.Mutex
	streams map[uint64]context.CancelFunc
}

var errTokenInvalid = errors.New("the token was revoked or has expired")

// ServeHTTP serves a connection, and returns when its streams have ended.
func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	token, ok := auth.BearerToken(r.Header)
	if !ok || h.Verify(r.Context(), token) != nil {
		jsonrpc.WriteError(w, apierrors.NewUnauthorized("a valid bearer token is required"))
		return
	}
	upgrader := websocket.Upgrader{Subprotocols: []string{protocol}, CheckOrigin: func(*http.Request) bool { return true }}
	conn, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return // Upgrade has responded.
	}
	conn.SetReadLimit(maxRequest)
	ctx, cancel := context.WithCancelCause(r.Context())
	s := &socket{Handler: h, opener: r, token: token, conn: conn, close: cancel, writing: make(chan struct{}, 1), streams: map[uint64]context.CancelFunc{}}
	s.running.Go(func() { cancel(s.read(ctx)) })
	s.repeat(ctx, func() { _ = s.send(frame{}) }) // A failure closes the connection.
	s.repeat(ctx, func() { s.verify(ctx) })
	<-ctx.Done()
	code := websocket.CloseGoingAway
	if errors.Is(context.Cause(ctx), errTokenInvalid) {
		code = websocket.ClosePolicyViolation
	}
	reason := fmt.Sprintf("%.100s", context.Cause(ctx))
	_ = conn.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(code, reason), time.Now().Add(time.Second))
	_ = conn.Close()
	s.running.Wait()
}

func (s *socket) repeat(ctx context.Context, do func()) {
	s.running.Go(func() {
		for wait.Sleep(ctx, interval) {
			do()
		}
	})
}

// verify closes the connection if its token is no longer valid.
func (s *socket) verify(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stallLimit)
	defer cancel()
	if s.Verify(ctx, s.token) != nil {
		s.close(errTokenInvalid)
	}
}

// read starts and cancels streams until the connection fails or the client violates the protocol.
func (s *socket) read(ctx context.Context) error {
	for {
		var r request
		if err := s.conn.ReadJSON(&r); err != nil {
			return fmt.Errorf("read message: %w", err)
		}
		s.mu.Lock()
		cancel, count := s.streams[r.ID], len(s.streams)
		s.mu.Unlock()
		switch {
		case r.Cancel && cancel != nil:
			cancel()
		case r.Cancel: // The stream has already ended.
		case r.ID == 0 || cancel != nil:
			return errors.New("a stream needs a new, positive ID")
		case count >= maxStreams:
			s.end(r.ID, rpc.StatusOf(apierrors.NewTooManyRequests(fmt.Sprintf("the connection has reached its limit of %d streams", maxStreams), 1)))
		default:
			s.start(ctx, r)
		}
	}
}

func (s *socket) start(life context.Context, r request) {
	ctx, cancel := context.WithCancel(life)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.streams[r.ID] = cancel
	s.running.Go(func() {
		defer cancel()
		failure := s.serve(ctx, r)
		if ctx.Err() != nil {
			failure = nil
		}
		switch {
		case failure != nil && failure.Code == http.StatusUnauthorized:
			s.close(errTokenInvalid) // The client reconnects with a new token.
		case life.Err() == nil:
			s.end(r.ID, failure)
		}
		// The stream counts until now, so that a client that does not read cannot accumulate goroutines.
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.streams, r.ID)
	})
}

func (s *socket) end(id uint64, failure *metav1.Status) {
	_ = s.send(frame{ID: id, End: true, Error: failure}) // A failure closes the connection.
}

// send writes a frame. Encoding rejects data that is not JSON, so that a stream cannot forge frames.
func (s *socket) send(f frame) error {
	message, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("encode message: %w", err)
	}
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	if err = s.conn.SetWriteDeadline(time.Now().Add(stallLimit)); err == nil {
		err = s.conn.WriteMessage(websocket.TextMessage, message)
	}
	if err != nil {
		s.close(err)
	}
	return err
}
