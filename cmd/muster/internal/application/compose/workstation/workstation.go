// Package workstation gives access to the machine on which a user runs `muster compose`.
package workstation

import (
	"context"
	"errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/conflict"
)

// Machine is the user's machine, with its container tools, registry logins, files and network. A Git source and the dashboard
// run in the cluster, where the Machine is nil. A nil Machine has no tool, volume or container, and runs no program.
type Machine struct {
	// Conflicts decides about the files that both the user and a service have changed.
	Conflicts conflict.Policy
}

var errAbsent = errors.New("the command does not run on the user's machine")

// Builder returns the chosen tool, or the first that is installed.
func (m *Machine) Builder(chosen builder.Tool) (builder.Tool, error) {
	if m == nil {
		return "", errAbsent
	}
	return builder.Find(chosen)
}

// RemoteDigest returns the digest of a tag in its registry, with the user's login.
func (m *Machine) RemoteDigest(ctx context.Context, tag string) (string, error) {
	if m == nil {
		return "", errAbsent
	}
	return builder.RemoteDigest(ctx, tag)
}

// Volumes returns the tool that has each named volume.
func (m *Machine) Volumes(ctx context.Context) (map[string]builder.Tool, error) {
	if m == nil {
		return nil, nil
	}
	return builder.Volumes(ctx)
}

// AnonymousVolumes returns the anonymous volumes of a project's containers.
func (m *Machine) AnonymousVolumes(ctx context.Context, project string) []builder.AnonymousVolume {
	if m == nil {
		return nil
	}
	return builder.AnonymousVolumes(ctx, project)
}

// WritableMounts returns the paths to which running containers can write.
func (m *Machine) WritableMounts(ctx context.Context) ([]builder.Mount, error) {
	if m == nil {
		return nil, nil
	}
	return builder.WritableMounts(ctx)
}
