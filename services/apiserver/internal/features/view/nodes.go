package view

import (
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// tile is a node on the map. It is comparable, to detect changes.
type tile struct {
	health                 viewv1.Health
	status, pods           string
	listed                 bool // the caller may see the Node object
	allocatable, requested amount
}

type amount struct{ milliCPU, bytes, pods int64 }

func (a amount) message() *viewv1.Resources {
	return &viewv1.Resources{Cpu: float64(a.milliCPU) / 1000, Memory: float64(a.bytes), Pods: uint32(a.pods)}
}

// WatchNodes implements ViewService.
func (s *Service) WatchNodes(request *viewv1.WatchNodesRequest, stream viewv1.ViewService_WatchNodesServer) error {
	c := call{
		method: viewv1.ViewService_WatchNodes_FullMethodName, namespace: request.Namespace,
		resources: []string{"nodes", "pods"}, interval: 500 * time.Millisecond,
		idle: 2 * cellLifetime, // A crash loop ends with time alone.
	}
	var sent map[string]tile
	return s.watch(stream.Context(), c, func(snap *snapshot) error {
		if err := snap.require(request.Namespace, "pods", "nodes"); err != nil {
			return err
		}
		tiles := tilesOf(snap, request.Namespace)
		if sent == nil || !maps.Equal(sent, tiles) {
			snap.send(stream, changedTiles(sent, tiles))
		}
		sent = tiles
		return nil
	})
}

func tilesOf(snap *snapshot, namespace string) map[string]tile {
	type load struct {
		requested amount
		digits    []byte
	}
	loads := map[string]*load{}
	for pod := range snap.items("pods", namespace) {
		l := loads[pod.node]
		if l == nil {
			l = &load{}
			loads[pod.node] = l
		}
		l.digits = append(l.digits, '0'+byte(snap.conditionOf(pod).health))
		if !pod.finished {
			l.requested = amount{l.requested.milliCPU + pod.milliCPU, l.requested.bytes + pod.bytes, l.requested.pods + 1}
		}
	}
	tiles := make(map[string]tile, len(loads))
	for name, l := range loads {
		tiles[name] = tile{requested: l.requested, pods: string(l.digits)}
	}
	for node := range snap.items("nodes", "") {
		t, offered := tiles[node.name], node.object().(*corev1.Node).Status.Allocatable
		t.listed, t.health, t.status = true, node.health, node.status
		t.allocatable = amount{offered.Cpu().MilliValue(), offered.Memory().Value(), offered.Pods().Value()}
		tiles[node.name] = t
	}
	return tiles
}

func changedTiles(before, after map[string]tile) *viewv1.WatchNodesResponse {
	response := &viewv1.WatchNodesResponse{}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if t := after[name]; t != before[name] {
			node := &viewv1.Node{Name: name, Health: t.health, Status: t.status, Requested: t.requested.message(), Pods: t.pods}
			if t.listed {
				node.Allocatable = t.allocatable.message()
			}
			response.Nodes = append(response.Nodes, node)
		}
	}
	for name := range before {
		if _, ok := after[name]; !ok {
			response.Removed = append(response.Removed, name)
		}
	}
	slices.Sort(response.Removed)
	return response
}
