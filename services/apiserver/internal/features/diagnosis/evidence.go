package diagnosis

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// maxLogs limits the logs that the rules of one search read, and those that its result shows.
const maxLogs = 20

// Evidence is what only the nodes know. Its methods return what was last collected, and neither block nor check
// permissions. The results must not be modified.
type Evidence interface {
	// Measurements returns the measurements of all nodes, and the nodes that have not reported theirs.
	Measurements() (all Measurements, silent []string)
	Port(PodPort) PortState
	// Log returns the last lines of a log, or nil.
	Log(Log) []string
	// Throttled returns the share of a container's recent CFS periods in which its CPU limit throttled it, or 0.
	Throttled(PodContainer) float64
	Activity(Period) Activity
}

// Measurements are what is unusual in the last few minutes of the metrics history. The requests of a backend that has ever
// failed reach back further, until they include RecentSuccesses.
type Measurements struct {
	// Routes are the backends with any requests, one for each node.
	Routes  []RouteTraffic
	Kills   []Kill
	Volumes []VolumeUsage
	// Lost is set if a silent node may have reported measurements earlier. A node behind a firewall never does, and must not
	// keep the alerts about other nodes from resolving.
	Lost bool
}

// RouteTraffic has the requests of a route for one backend Service, which is empty if the proxy chose none.
type RouteTraffic struct {
	Kind, Namespace, Name, Service string
	Intervals                      []Interval
}

// Interval counts the requests between two samples.
type Interval struct {
	Start, End time.Time
	// Requests omits the requests that neither succeeded nor failed.
	Requests int
	// Faults counts the failed requests by the label reason of muster_ingress_errors_total, or as FaultHung.
	Faults map[string]int
	// Endpoints counts the failed requests of a few endpoints by their address, as IP:PORT.
	Endpoints map[string]int
}

// Kill is the last time that the kernel was seen to kill a process of a container for lack of memory.
type Kill struct {
	Namespace, Pod, Container string
	At                        time.Time
	// Undated is true if the history begins at At, so that the kill may be as old as the container.
	Undated bool
}

// VolumeUsage is the last measurement of a mounted PVC. Capacity and Available are those of the whole filesystem,
// unless a quota limits the volume.
type VolumeUsage struct {
	Node, Namespace, Claim    string
	At                        time.Time
	Capacity, Available, Used float64
	Inodes, InodesFree        float64
}

// PodPort is a TCP port of a pod.
type PodPort struct {
	Node, Namespace, Pod string
	Port                 uint16
}

// PortState is what a node has reported of a PodPort.
type PortState struct {
	// At is when the node inspected the port. It is zero if the node cannot do that, or has not done it yet.
	At time.Time
	// Refusal is nil if the port accepts connections.
	Refusal *agentv1.Refusal
	// Silent is set if the node has not responded.
	Silent bool
}

// Log identifies the log of one run of a container.
type Log struct {
	Node, Namespace, Pod, UID, Container string
	// Restarts distinguishes the runs. Previous selects the run in the status field lastState.
	Restarts int32
	Previous bool
	// Workload, if set, replaces all fields but Namespace, and selects pods that may have been deleted.
	Workload LogWorkload
}

// LogWorkload selects the pods of a controller that were created since a time, in Unix seconds.
type LogWorkload struct {
	Kind, Name string
	Since      int64
}

func logOfRun(pod *corev1.Pod, container string) *Log {
	return &Log{Node: pod.Spec.NodeName, Namespace: pod.Namespace, Pod: pod.Name, UID: string(pod.UID), Container: container}
}

// logOfExit returns the log of the run that podstate.LastExit describes.
func logOfExit(pod *corev1.Pod, c *corev1.ContainerStatus) *Log {
	log := logOfRun(pod, c.Name)
	log.Restarts, log.Previous = c.RestartCount, c.State.Terminated == nil
	return log
}

// addLog adds the last lines of a log to a problem. log may be nil.
func (s *scan) addLog(p *viewv1.Problem, log *Log) {
	p.LogLines = s.logLines(log)
	if len(p.LogLines) > 0 {
		p.LogSource = fmt.Sprintf("container %s of pod %s", log.Container, log.Pod)
		if w := log.Workload; w.Name != "" {
			p.LogSource = fmt.Sprintf("the deleted pods of %s %s", w.Kind, w.Name)
		}
	}
}

// logLines returns the last lines of a log, if the caller may read it. log may be nil.
func (s *scan) logLines(log *Log) []string {
	if log == nil || s.logsRead == maxLogs || !s.source.May("get", podLogs.resource, log.Namespace, log.Pod) {
		return nil
	}
	s.logsRead++
	return s.source.Log(*log)
}

// mayMeasure reports whether a namespace is selected, and the caller may read its metrics history.
func (s *scan) mayMeasure(namespace string) bool {
	return (s.namespace == "" || s.namespace == namespace) && s.source.May("get", "series.metrics.muster.io", namespace, "")
}

// measured returns the measurements of all namespaces. Check each with mayMeasure.
func (s *scan) measured() *Measurements {
	if s.measurements != nil {
		return s.measurements
	}
	if s.namespace != "" && !s.mayMeasure(s.namespace) { // No node needs to be queried.
		return &Measurements{}
	}
	all, silent := s.source.Measurements()
	s.measurements = &all
	if len(silent) == 0 {
		return s.measurements
	}
	which := "some nodes"
	if s.source.MayList(nodes.resource, "") {
		which = advice.Enumerate(silent)
	}
	gap := "Request errors, killed processes and full volumes were not checked on " + which + ", for lack of a response."
	if all.Lost {
		s.gaps.Miss(gap, finding.RouteErrors, finding.OutOfMemory, finding.VolumeFull)
	} else {
		s.gaps.Incomplete = append(s.gaps.Incomplete, gap)
	}
	return s.measurements
}
