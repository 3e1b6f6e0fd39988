package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"path/filepath"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/agent/logs/archive"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/sdk/informer"
)

// The directories of logs in Config.DataDir.
const liveLogsDir, logArchiveDir = "logs", "log-archive"

// maxLogChunk bounds one message of a log.
const maxLogChunk = 32 << 10

// maxRedactedLog bounds a log that is read into memory to be redacted, in bytes.
const maxRedactedLog = 1 << 20

// Logs streams a container's log.
func (s *service) Logs(req *agentv1.LogsRequest, stream agentv1.AgentService_LogsServer) error {
	send := func(data []byte) error { return stream.Send(&agentv1.LogsResponse{Data: data}) }
	if !req.GetRedact() {
		return s.agent.logReader.read(stream.Context(), req, send)
	}
	var text []byte
	req.Follow = false
	req.LimitBytes = new(min(cmp.Or(req.GetLimitBytes(), maxRedactedLog), maxRedactedLog))
	err := s.agent.logReader.read(stream.Context(), req, func(data []byte) error {
		text = append(text, data...)
		return nil
	})
	if err != nil {
		return err
	}
	if int64(len(text)) >= req.GetLimitBytes() { // The limit may have cut a value.
		text = text[:bytes.LastIndexByte(text, '\n')+1]
	}
	_, err = chunkWriter(send).Write([]byte(s.agent.redact(req.GetPodUid(), string(text))))
	return err
}

// redact removes a pod's Secret values from its output. It returns "" if the values are unknown.
func (a *Agent) redact(podUID, output string) string {
	manager := a.manager.Load()
	if manager == nil {
		return ""
	}
	return manager.Redact(podUID, output)
}

// logReader reads the logs of this node's containers.
type logReader struct {
	pods        *informer.Informer[*corev1.Pod]
	runtime     runtime.Runtime
	runtimeName string
	store       logs.Store
}

// read sends a container's log in chunks, which the receiver may keep. Its error is a gRPC status.
func (r logReader) read(ctx context.Context, req *agentv1.LogsRequest, send func([]byte) error) error {
	p, ok := r.pods.Get(req.GetNamespace(), req.GetPod())
	if !ok || (req.GetPodUid() != "" && string(p.UID) != req.GetPodUid()) {
		return status.Errorf(codes.NotFound, "pod %s/%s is not on this node", req.GetNamespace(), req.GetPod())
	}
	uid := string(p.UID)
	path, err := r.path(ctx, p, req.GetContainer(), req.GetPrevious())
	if errors.Is(err, logs.ErrNoLog) {
		if req.GetPrevious() {
			return status.Errorf(codes.NotFound, "previous terminated container %q in pod %q not found", req.GetContainer(), p.Name)
		}
		return status.Errorf(codes.NotFound, "container %q in pod %q has no log yet", req.GetContainer(), p.Name)
	}
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	opts := logs.Options{
		Follow: req.GetFollow(), Timestamps: req.GetTimestamps(), Tail: req.TailLines, LimitBytes: req.LimitBytes,
	}
	if req.GetSinceTime() != nil {
		opts.Since = req.GetSinceTime().AsTime()
	}
	err = logs.Read(ctx, path, opts, func() bool { return r.ended(ctx, uid, path) }, chunkWriter(send))
	if ctxErr := ctx.Err(); ctxErr != nil {
		return status.FromContextError(ctxErr).Err()
	}
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	return nil
}

// path finds the log of a container's latest or previous instance. As in Kubernetes, the previous instance
// is the one in lastState: while a container waits for its restart, that is the latest.
func (r logReader) path(ctx context.Context, p *corev1.Pod, container string, previous bool) (string, error) {
	if id := lastTerminatedID(&p.Status, container); previous && id != "" {
		state, err := r.runtime.Pod(ctx, string(p.UID))
		if err != nil && !errors.Is(err, runtime.ErrNotFound) {
			return "", err
		}
		for _, c := range state.Containers {
			if r.runtimeName+"://"+c.ID == id {
				return c.LogPath, nil
			}
		}
	}
	dir := r.store.Container(logs.Pod{Namespace: p.Namespace, Name: p.Name, UID: string(p.UID)}, container)
	return logs.Instance(dir, previous)
}

func lastTerminatedID(s *corev1.PodStatus, container string) (id string) {
	for _, list := range [][]corev1.ContainerStatus{s.ContainerStatuses, s.InitContainerStatuses, s.EphemeralContainerStatuses} {
		for i := range list {
			if t := list[i].LastTerminationState.Terminated; t != nil && list[i].Name == container {
				return t.ContainerID
			}
		}
	}
	return ""
}

// ended reports whether the container that writes a log has exited.
func (r logReader) ended(ctx context.Context, uid, path string) bool {
	state, err := r.runtime.Pod(ctx, uid)
	if errors.Is(err, runtime.ErrNotFound) {
		return true
	}
	if err != nil {
		return false // The runtime is unavailable, but the container may still run.
	}
	for _, c := range state.Containers {
		if c.LogPath == path {
			return c.State == runtime.Exited
		}
	}
	return true
}

// chunkWriter sends what is written in chunks.
type chunkWriter func([]byte) error

var _ io.Writer = chunkWriter(nil)

func (s chunkWriter) Write(p []byte) (int, error) {
	sent := 0
	for len(p) > 0 {
		n := min(len(p), maxLogChunk)
		if err := s(append([]byte(nil), p[:n]...)); err != nil {
			return sent, err
		}
		sent, p = sent+n, p[n:]
	}
	return sent, nil
}

func (a *Agent) logs() logs.Store {
	return logs.Store{Dir: filepath.Join(a.cfg.DataDir, liveLogsDir), Public: a.cfg.PublicLogs, Keep: a.archive.Keep}
}

func (a *Agent) newLogArchive() *archive.Archive {
	return archive.New(archive.Config{
		Limits: a.cfg.LogArchive, Dir: filepath.Join(a.cfg.DataDir, logArchiveDir), LowOnSpace: a.nearDiskPressure,
		Live: logs.Store{Dir: filepath.Join(a.cfg.DataDir, liveLogsDir)}, Logger: a.cfg.Logger.With("component", "logs"),
	})
}

// nearDiskPressure reports whether the data directory's filesystem is close to an eviction threshold.
func (a *Agent) nearDiskPressure(ctx context.Context) bool {
	disk, err := runtime.DiskOf(a.cfg.DataDir)
	return err == nil && disk.Available < a.evictionReserve(ctx, disk)+diskpolicy.LogArchiveMargin
}

// RemoveLogs removes the logs of all pods of the agent with this DataDir, including those in public, its
// Config.PublicLogs. The archive stays with the rest of DataDir.
func RemoveLogs(dataDir, public string) error {
	return logs.Store{Dir: filepath.Join(dataDir, liveLogsDir), Public: public}.RemoveAll()
}
