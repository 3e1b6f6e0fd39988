package kubeletapi

import (
	"context"
	"net"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/cri-streaming/pkg/streaming/portforward"
	"k8s.io/cri-streaming/pkg/streaming/remotecommand"

	"github.com/musterhq/muster/internal/transport/stream"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// Sessions connect clients with pods. They are called from any goroutine, and their errors are gRPC
// statuses.
type Sessions interface {
	// Command prepares a command in a container; the end of ctx disconnects from it. An empty command attaches to
	// the container.
	Command(ctx context.Context, start *agentv1.ExecStart) (stream.Command, error)
	// Connect connects to a port of a pod. ctx bounds the connection attempt.
	Connect(ctx context.Context, namespace, pod string, port uint16) (net.Conn, error)
}

// maxOutput bounds what /run keeps of a command's output, in bytes.
const maxOutput = 1 << 20

// exec runs a command in a container.
func (s *server) exec(w http.ResponseWriter, r *http.Request) {
	if words := r.URL.Query()["command"]; len(words) > 0 {
		s.command(w, r, words)
		return
	}
	http.Error(w, "you must specify at least one command for the container", http.StatusBadRequest)
}

func (s *server) attach(w http.ResponseWriter, r *http.Request) { s.command(w, r, nil) }

func (s *server) command(w http.ResponseWriter, r *http.Request, words []string) {
	if !stream.IsUpgrade(r) {
		http.Error(w, "Upgrade request required", http.StatusBadRequest)
		return
	}
	wanted, err := remotecommand.NewOptions(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	start := startOf(r)
	start.Command, start.Tty = words, wanted.TTY
	o := stream.Options{Stdin: wanted.Stdin, Stdout: wanted.Stdout, Stderr: wanted.Stderr, TTY: wanted.TTY, Command: words}
	stream.ServeCommand(w, r, o, func(ctx context.Context) (stream.Command, error) { return s.cfg.Sessions.Command(ctx, start) })
}

func startOf(r *http.Request) *agentv1.ExecStart {
	return &agentv1.ExecStart{
		Namespace: r.PathValue("namespace"), Pod: r.PathValue("pod"), PodUid: r.PathValue("uid"), Container: r.PathValue("container"),
	}
}

// run responds with a command's output after it has exited. As in kubelet, the command is split at spaces.
func (s *server) run(w http.ResponseWriter, r *http.Request) {
	start := startOf(r)
	start.Command = strings.Split(r.URL.Query().Get("cmd"), " ")
	command, err := s.cfg.Sessions.Command(r.Context(), start)
	if err != nil {
		writeError(w, err)
		return
	}
	defer command.Close()
	out := &limitedBuffer{}
	code, err := command.Run(stream.Streams{Stdout: out, Stderr: out})
	if err != nil {
		writeError(w, err)
		return
	}
	if code != 0 {
		w.WriteHeader(http.StatusInternalServerError)
	}
	_, _ = w.Write(out.Bytes())
}

// writeError converts a gRPC status to an HTTP error.
func writeError(w http.ResponseWriter, err error) {
	code := http.StatusInternalServerError
	if status.Code(err) == codes.NotFound {
		code = http.StatusNotFound
	}
	http.Error(w, status.Convert(err).Message(), code)
}

// portForward connects a client with ports of a pod.
func (s *server) portForward(w http.ResponseWriter, r *http.Request) {
	if !stream.IsUpgrade(r) {
		http.Error(w, "Upgrade request required", http.StatusBadRequest)
		return
	}
	var ports []int32
	if !stream.IsTunnel(r) {
		options, err := portforward.NewV4Options(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		ports = options.Ports
	}
	namespace, pod := r.PathValue("namespace"), r.PathValue("pod")
	stream.ServePorts(w, r, pod, r.PathValue("uid"), ports, func(ctx context.Context, port uint16) (net.Conn, error) {
		return s.cfg.Sessions.Connect(ctx, namespace, pod, port)
	})
}
