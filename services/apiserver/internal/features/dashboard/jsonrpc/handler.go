package jsonrpc

import (
	"context"
	"crypto/x509"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/account"
)

// Prefix is the path below which the methods are served, as SERVICE/METHOD.
const Prefix = "/muster/rpc/"

// Config is what New needs.
type Config struct {
	// Verify checks a client certificate, which the TLS handshake has not verified.
	Verify func(*x509.Certificate) error
	// Admit intercepts every call, also a unary one, before its request is read.
	Admit []grpc.StreamServerInterceptor
	// Accounts are then charged for large messages; nil charges nothing.
	Accounts *account.Accounts
	// Unary and Stream then intercept the calls of their type.
	Unary  []grpc.UnaryServerInterceptor
	Stream []grpc.StreamServerInterceptor
}

// Handler calls the gRPC handlers of Methods in this process. It is a grpc.ServiceRegistrar.
type Handler struct {
	config  Config
	methods map[string]method // by path
}

type method struct {
	streams bool
	serve   func(grpc.ServerStream) error
}

// New returns a Handler. Register the services before it serves.
func New(config Config) *Handler { return &Handler{config: config, methods: map[string]method{}} }

func pathOf(m protoreflect.MethodDescriptor) string {
	return Prefix + string(m.Parent().FullName()) + "/" + string(m.Name())
}

// IsStream reports whether a path names a streaming method.
func IsStream(path string) bool {
	return strings.HasPrefix(path, Prefix) &&
		slices.ContainsFunc(Methods(), func(m protoreflect.MethodDescriptor) bool { return m.IsStreamingServer() && pathOf(m) == path })
}

// RegisterService implements grpc.ServiceRegistrar. It ignores the methods that Methods does not list.
func (h *Handler) RegisterService(desc *grpc.ServiceDesc, service any) {
	listed := Methods()
	add := func(name string, streams bool, interceptors []grpc.StreamServerInterceptor, handler grpc.StreamHandler) {
		path := Prefix + desc.ServiceName + "/" + name
		if !slices.ContainsFunc(listed, func(m protoreflect.MethodDescriptor) bool { return pathOf(m) == path }) {
			return
		}
		info := &grpc.StreamServerInfo{FullMethod: "/" + desc.ServiceName + "/" + name, IsServerStream: streams}
		for _, intercept := range slices.Backward(slices.Concat(h.config.Admit, []grpc.StreamServerInterceptor{h.charge}, interceptors)) {
			next := handler
			handler = func(service any, s grpc.ServerStream) error { return intercept(service, s, info, next) }
		}
		h.methods[path] = method{streams, func(s grpc.ServerStream) error { return handler(service, s) }}
	}
	for _, m := range desc.Streams {
		add(m.StreamName, true, h.config.Stream, m.Handler)
	}
	for _, m := range desc.Methods {
		add(m.MethodName, false, nil, func(service any, s grpc.ServerStream) error {
			response, err := m.Handler(service, s.Context(), s.RecvMsg, h.interceptUnary)
			if err != nil {
				return err
			}
			return s.SendMsg(response)
		})
	}
}

func (h *Handler) interceptUnary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	for _, intercept := range slices.Backward(h.config.Unary) {
		next := handler
		handler = func(ctx context.Context, request any) (any, error) { return intercept(ctx, request, info, next) }
	}
	return handler(ctx, request)
}

// ServeHTTP serves one call.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &call{w: w, r: r, control: http.NewResponseController(w)}
	if strings.HasPrefix(r.URL.Path, DownloadPrefix) {
		h.serveDownload(c)
		return
	}
	if err := h.serve(c); err != nil {
		c.fail(err)
	}
}

func (h *Handler) serve(c *call) (err error) {
	m, ok := h.methods[c.r.URL.Path]
	media, _, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	switch {
	case !ok:
		return status.Error(codes.Unimplemented, "this server does not serve that method as JSON")
	case c.r.Method != http.MethodPost:
		c.w.Header().Set("Allow", http.MethodPost)
		return failure(http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, "the HTTP method must be POST")
	case media != typeJSON: // Browsers let any site post other types, with the user's client certificate.
		return failure(http.StatusUnsupportedMediaType, metav1.StatusReasonUnsupportedMediaType, "the Content-Type must be "+typeJSON)
	}
	if c.ctx, err = h.contextOf(c.r); err != nil {
		return err
	}
	c.streams = m.streams
	if c.streams {
		c.deadline(c.control.SetWriteDeadline, 0)
	}
	if err := m.serve(c); err != nil {
		return err
	}
	if c.streams && c.ctx.Err() != nil { // The client must not mistake the stream for complete.
		return status.Error(codes.Unavailable, context.Cause(c.ctx).Error())
	}
	return nil
}

// contextOf returns the context that the request would have as a gRPC call.
func (h *Handler) contextOf(r *http.Request) (context.Context, error) {
	md := metadata.MD{}
	for name, values := range r.Header {
		if name == "Authorization" || name == "User-Agent" || name == "X-Forwarded-For" || strings.HasPrefix(name, "Impersonate-") {
			md.Append(name, values...)
		}
	}
	var info credentials.TLSInfo
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		if err := h.config.Verify(r.TLS.PeerCertificates[0]); err != nil {
			return nil, apierrors.NewUnauthorized("the client certificate is not trusted or has expired")
		}
		info.State = *r.TLS
	}
	address, _ := netip.ParseAddrPort(r.RemoteAddr) // It only appears in logs.
	from := &peer.Peer{Addr: net.TCPAddrFromAddrPort(address), AuthInfo: info}
	return peer.NewContext(metadata.NewIncomingContext(withLength(r.Context(), r.ContentLength), md), from), nil
}

func failure(code int32, reason metav1.StatusReason, message string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{Code: code, Reason: reason, Message: message}}
}
