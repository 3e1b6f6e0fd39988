package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// callTimeout bounds each call to a plugin's registration service.
	callTimeout = 5 * time.Second
	// handlerTimeout bounds a call to a Handler.
	handlerTimeout = 2 * time.Minute
	// A failed registration is retried with exponential backoff.
	firstRetry, lastRetry = 100 * time.Millisecond, 2 * time.Minute
)

// errRemoved is the cause of a session's end when its socket is gone.
var errRemoved = errors.New("the plugin's socket was removed")

// Info describes a plugin.
type Info struct {
	Name string
	// Socket is the path of the registration socket. It identifies an instance of the plugin: during a rolling
	// update, two instances have the same Name.
	Socket string
	// Endpoint is the path of the socket on which the plugin serves its API.
	Endpoint string
	// Versions are the API versions that the plugin supports.
	Versions []string
}

// Handler manages the plugins of one type. Calls for different sockets are concurrent, and may block until
// their context ends. Calls for one socket do not overlap.
type Handler interface {
	// Register validates a plugin and starts to use it. The plugin receives the error, and the call is retried.
	// ctx covers only the call.
	Register(ctx context.Context, plugin Info) error
	// Deregister follows a successful Register once the socket is removed or replaced.
	Deregister(ctx context.Context, plugin Info)
}

// Handlers maps plugin types, such as registration.CSIPlugin, to their handlers.
type Handlers map[string]Handler

// Dial returns a client of a plugin's Unix socket. The client connects on first use, and reconnects within a
// second after the plugin has restarted.
func Dial(socket string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///localhost", append(options,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 2, MaxDelay: time.Second},
			MinConnectTimeout: 20 * time.Second,
		}),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}))...)
}

// serve registers the plugin at a socket, and deregisters it when the socket is gone.
func (w Watcher) serve(ctx context.Context, socket string) {
	backoff := wait.Backoff{Initial: firstRetry, Max: lastRetry}
	for ctx.Err() == nil {
		deregister, err := w.register(ctx, socket)
		if err == nil {
			<-ctx.Done()
			if errors.Is(context.Cause(ctx), errRemoved) {
				deregister()
			}
			return
		}
		if ctx.Err() == nil {
			w.Logger.Warn("plugin registration failed; retrying", "socket", socket, "error", err)
		}
		wait.Sleep(ctx, backoff.Next())
	}
}

// register makes one attempt, and reports the result to the plugin.
func (w Watcher) register(ctx context.Context, socket string) (deregister func(), err error) {
	conn, err := Dial(socket, grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := registration.NewRegistrationClient(conn)
	infoCtx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	described, err := client.GetInfo(infoCtx, &registration.InfoRequest{})
	if err != nil {
		return nil, fmt.Errorf("get plugin info: %w", err)
	}
	deregister, err = w.handle(ctx, socket, described)
	status := &registration.RegistrationStatus{PluginRegistered: err == nil}
	if err != nil {
		status.Error = err.Error()
	}
	notifyCtx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, notifyErr := client.NotifyRegistrationStatus(notifyCtx, status); notifyErr != nil && err == nil {
		if cause := context.Cause(ctx); cause == nil || errors.Is(cause, errRemoved) {
			deregister()
		}
		return nil, fmt.Errorf("notify plugin %s of its registration: %w", described.GetName(), notifyErr)
	}
	return deregister, err
}

// handle passes a plugin to the handler of its type.
func (w Watcher) handle(ctx context.Context, socket string, described *registration.PluginInfo) (deregister func(), err error) {
	info := Info{Name: described.GetName(), Socket: socket, Endpoint: cmp.Or(described.GetEndpoint(), socket), Versions: described.GetSupportedVersions()}
	handler, ok := w.Handlers[described.GetType()]
	if !ok {
		return nil, fmt.Errorf("plugin %s has the unknown type %q", info.Name, described.GetType())
	}
	registerCtx, cancel := context.WithTimeout(ctx, handlerTimeout)
	defer cancel()
	if err := handler.Register(registerCtx, info); err != nil {
		return nil, fmt.Errorf("register plugin %s: %w", info.Name, err)
	}
	w.Logger.Info("plugin registered", "plugin", info.Name, "type", described.GetType())
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		defer cancel()
		handler.Deregister(ctx, info)
		w.Logger.Info("plugin deregistered", "plugin", info.Name, "type", described.GetType())
	}, nil
}
