package enrollment

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// HostOwner returns the name of the Node that a local volume's host refers to, or "".
func HostOwner(view state.View, host string) string {
	entries := withHost(view, "nodes", host)
	switch len(entries) {
	case 0:
		return ""
	case 1:
		return entries[0].Key.Name
	}
	nodes := make([]*corev1.Node, len(entries))
	for i, e := range entries {
		nodes[i] = &corev1.Node{}
		_ = nodes[i].Unmarshal(e.Value()) // The API server encoded it, and checksums guard it.
		nodes[i].Name = e.Key.Name
	}
	return access.HostOwner(host, nodes).Name
}

// HostOf returns the host whose local volumes belong to a node. ok is false if that host refers to another node.
func HostOf(view state.View, node string) (host string, ok bool) {
	host = access.HostLabel(node)
	return host, access.ActsAsHost(node, HostOwner(view, host))
}

// Rival returns another node whose local volumes a machine would get by joining under a name, or "". A deleted node
// counts while it has volumes, unless this name has joined before: the volumes may then be its own.
func Rival(view state.View, name string) string {
	host := access.HostLabel(name)
	if owner := HostOwner(view, host); owner == name {
		return ""
	} else if owner != "" {
		return owner
	}
	former := withHost(view, NodesTable, host)
	rejoins := slices.ContainsFunc(former, func(e *state.Entry) bool { return e.Key.Name == name })
	if len(former) == 0 || rejoins || !hasVolumes(view, host) {
		return ""
	}
	return former[0].Key.Name
}

// withHost returns the entries of a table whose names have a HostLabel. All such names begin with that label.
func withHost(view state.View, table, host string) (entries []*state.Entry) {
	if host == "" {
		return nil
	}
	key := state.Key{Resource: table, Name: host}
	if e, ok := view.Get(key); ok {
		entries = append(entries, e)
	}
	for e := range view.ListAfter(table, "", key) {
		if !strings.HasPrefix(e.Key.Name, host) {
			break
		}
		if access.HostLabel(e.Key.Name) == host {
			entries = append(entries, e)
		}
	}
	return entries
}

func hasVolumes(view state.View, host string) bool {
	for e := range view.List("persistentvolumes", "") {
		if slices.Contains(e.Index(), volumebinding.HostField+"="+host) {
			return true
		}
	}
	return false
}
