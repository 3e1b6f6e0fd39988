// Package checkpoint saves what a node needs to serve DNS and health checks and to repair its rules, so that
// an agent can do so when it starts while no server is reachable.
package checkpoint

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// After a write, the next one waits for minPause, or longer for a large file: constant changes
	// cost at most bytesPerSecond of disk writes.
	minPause       = 200 * time.Millisecond
	bytesPerSecond = 32 << 10
	// retry is the wait after a failed write.
	retry = 30 * time.Second
)

// Objects are the content of a checkpoint. Loaded objects have no UID, resource version or
// status, and no annotations other than those with DNS names.
type Objects struct {
	Services       []*corev1.Service
	EndpointSlices []*discoveryv1.EndpointSlice
	ConfigMaps     []*corev1.ConfigMap
	// Applied describes the kernel's state. A version that does not maintain it drops it from the file.
	Applied []byte
}

// file holds each object in its protobuf encoding.
type file struct {
	Services, EndpointSlices, ConfigMaps [][]byte
	Applied                              []byte
}

// Load reads a checkpoint. The error wraps fs.ErrNotExist if there is none.
func Load(path string) (o Objects, err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return o, err
	}
	var f file
	err = gob.NewDecoder(bytes.NewReader(content)).Decode(&f)
	if err := errors.Join(err, decode(f.Services, &o.Services), decode(f.EndpointSlices, &o.EndpointSlices), decode(f.ConfigMaps, &o.ConfigMaps)); err != nil {
		return Objects{}, fmt.Errorf("decode %s: %w", path, err)
	}
	o.Applied = f.Applied
	return o, nil
}

// Remove deletes a checkpoint, if there is one.
func Remove(path string) error {
	// Older versions name the temporary file *.tmp.
	for _, name := range []string{path + durable.TempSuffix, path + ".tmp", path} {
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Keep saves what current returns: immediately, after each signal on changed, and when ctx ends.
func Keep(ctx context.Context, path string, current func() Objects, changed <-chan struct{}, logger *slog.Logger) {
	var saved []byte
	for {
		last := ctx.Err() != nil
		content, err := encodeAll(current())
		if err == nil && !bytes.Equal(content, saved) {
			// No pod that could use the checkpoint survives a power loss.
			err = durable.ReplaceFileNoSync(path, content, 0o600)
		}
		pause := max(minPause, time.Duration(len(content))*time.Second/bytesPerSecond)
		saved = content
		if err != nil {
			logger.Warn("saving the DNS checkpoint failed", "path", path, "error", err)
			saved, pause = nil, retry
		}
		if last {
			return
		}
		wait.Sleep(ctx, pause)
		if err == nil {
			wait.For(ctx, changed, wait.Forever)
		}
	}
}

// encodeAll returns the same bytes for the same objects in any order.
func encodeAll(o Objects) ([]byte, error) {
	f := file{Applied: o.Applied}
	err := errors.Join(
		encode(o.Services, &f.Services, func(s *corev1.Service) ([]byte, error) {
			meta := trim(s)
			for _, key := range []string{dockercompat.DNSAliases, dockercompat.Networks} {
				if value, ok := s.Annotations[key]; ok {
					metav1.SetMetaDataAnnotation(&meta, key, value)
				}
			}
			return (&corev1.Service{ObjectMeta: meta, Spec: s.Spec}).Marshal()
		}),
		encode(o.EndpointSlices, &f.EndpointSlices, func(s *discoveryv1.EndpointSlice) ([]byte, error) {
			trimmed := discoveryv1.EndpointSlice{ObjectMeta: trim(s), AddressType: s.AddressType, Ports: s.Ports}
			for _, e := range s.Endpoints {
				trimmed.Endpoints = append(trimmed.Endpoints, discoveryv1.Endpoint{Addresses: e.Addresses, Conditions: e.Conditions, Hostname: e.Hostname, NodeName: e.NodeName})
			}
			return trimmed.Marshal()
		}),
		encode(o.ConfigMaps, &f.ConfigMaps, func(c *corev1.ConfigMap) ([]byte, error) {
			return (&corev1.ConfigMap{ObjectMeta: trim(c), Data: c.Data}).Marshal()
		}))
	var content bytes.Buffer
	if err == nil {
		err = gob.NewEncoder(&content).Encode(f)
	}
	return content.Bytes(), err
}

func trim(obj metav1.Object) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: obj.GetNamespace(), Name: obj.GetName(), Labels: obj.GetLabels()}
}

func encode[T any](objects []T, out *[][]byte, marshal func(T) ([]byte, error)) error {
	for _, obj := range objects {
		raw, err := marshal(obj)
		if err != nil {
			return err
		}
		*out = append(*out, raw)
	}
	slices.SortFunc(*out, bytes.Compare)
	return nil
}

func decode[T any, P interface {
	*T
	Unmarshal(raw []byte) error
}](encoded [][]byte, out *[]P) error {
	for _, raw := range encoded {
		obj := P(new(T))
		if err := obj.Unmarshal(raw); err != nil {
			return err
		}
		*out = append(*out, obj)
	}
	return nil
}
