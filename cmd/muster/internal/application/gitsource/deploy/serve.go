package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"runtime/debug"
	"strings"

	kubeversion "k8s.io/apimachinery/pkg/version"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/runner"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
)

// Config configures Serve.
type Config struct {
	Access kubeconfig.Access
	// Namespace and Name identify the source.
	Namespace, Name string
	// WorkerArgs are the arguments with which this binary calls ServeWorker.
	WorkerArgs []string
	Logger     *slog.Logger
}

// Serve is the main function of a runner's process.
func Serve(ctx context.Context, cfg Config) error {
	debug.SetMemoryLimit((settings.MemoryLimit - cloneMemory) * 3 / 4)
	pod, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("read the pod's name: %w", err)
	}
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the binary: %w", err)
	}
	directory, err := os.MkdirTemp("", "muster-git-")
	if err != nil {
		return fmt.Errorf("create a directory for checkouts: %w", err)
	}
	defer os.RemoveAll(directory)
	client, err := sdk.Dial(cfg.Access.Client())
	if err != nil {
		return err
	}
	defer client.Close()
	repository := &Repository{
		Client:    client,
		Config:    cfg.Access.Client(),
		Access:    cfg.Access,
		Namespace: cfg.Namespace,
		Name:      cfg.Name,
		Directory: directory,
		Worker:    append([]string{binary}, cfg.WorkerArgs...),
	}
	cfg.Logger.Info("runner started", "name", cfg.Name, "namespace", cfg.Namespace, "version", version.Version)
	return runner.Run(ctx, runner.Config{
		Client:        client,
		Namespace:     cfg.Namespace,
		Name:          cfg.Name,
		Pod:           pod,
		Repository:    repository,
		Version:       version.Kubernetes(version.Version),
		ServerVersion: func(ctx context.Context) (string, error) { return serverVersion(ctx, cfg.Access) },
		OnIdle:        debug.FreeOSMemory,
		Logger:        cfg.Logger,
	})
}

func serverVersion(ctx context.Context, access kubeconfig.Access) (string, error) {
	client, err := access.HTTPClient(ctx)
	if err != nil {
		return "", err
	}
	defer client.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(access.Server, "/")+"/version", nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("read the server's version: %s", response.Status)
	}
	var info kubeversion.Info
	err = json.NewDecoder(response.Body).Decode(&info)
	return info.GitVersion, err
}
