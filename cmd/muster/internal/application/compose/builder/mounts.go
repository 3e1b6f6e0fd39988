package builder

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Mount is a path of the host that a running container can write to.
type Mount struct {
	Tool            Tool
	Container, Path string
}

// WritableMounts returns the mounts of the running containers of Docker and Podman. The error names the tools that are
// installed but did not respond.
func WritableMounts(ctx context.Context) (mounts []Mount, err error) {
	for _, t := range []Tool{Docker, Podman} {
		if _, missing := Find(t); missing != nil {
			continue
		}
		found, failure := t.writableMounts(ctx)
		mounts = append(mounts, found...)
		err = errors.Join(err, failure)
	}
	return mounts, err
}

type container struct {
	Name   string
	Mounts []struct {
		Type, Name, Source, Destination string
		RW                              bool
	}
}

// writableMounts inspects all containers, because the filter of `ps` matches neither a path's parents nor its children.
func (t Tool) writableMounts(ctx context.Context) (mounts []Mount, err error) {
	ids, err := t.query(ctx, "ps", "--quiet")
	if err != nil {
		return nil, err
	}
	containers, err := inspect[container](ctx, t, strings.Fields(ids), "inspect")
	devices, failure := t.boundVolumes(ctx, containers)
	for _, c := range containers {
		for _, m := range c.Mounts {
			path := m.Source
			if m.Type == "volume" && devices[m.Name] != "" {
				path = devices[m.Name]
			}
			if m.RW && path != "" {
				path = strings.TrimPrefix(path, "/host_mnt") // Docker Desktop's virtual machine has the host's files there.
				mounts = append(mounts, Mount{t, strings.TrimPrefix(c.Name, "/"), path})
			}
		}
	}
	return mounts, errors.Join(err, failure)
}

// boundVolumes returns the host's paths behind the containers' volumes that have the option bind, by name.
func (t Tool) boundVolumes(ctx context.Context, containers []container) (map[string]string, error) {
	var names []string
	for _, c := range containers {
		for _, m := range c.Mounts {
			if m.Type == "volume" && !slices.Contains(names, m.Name) {
				names = append(names, m.Name)
			}
		}
	}
	type volume struct {
		Name    string
		Options map[string]string
	}
	volumes, err := inspect[volume](ctx, t, names, "volume", "inspect")
	devices := map[string]string{}
	for _, v := range volumes {
		if strings.Contains(v.Options["o"], "bind") {
			devices[v.Name] = v.Options["device"]
		}
	}
	return devices, err
}

// inspect also returns objects with an error, because a tool describes the others if one has just been removed.
func inspect[T any](ctx context.Context, t Tool, names []string, command ...string) (objects []T, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	text, err := t.query(ctx, append(command, names...)...)
	malformed := json.Unmarshal([]byte(text), &objects)
	if malformed != nil && err == nil {
		err = fmt.Errorf("read the output of %s inspect: %w", t, malformed)
	}
	return objects, err
}
