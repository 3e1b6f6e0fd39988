package evidence

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/timeseries"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

const cpuMetric = "container_cpu_usage_seconds_total"

// idleRates has the highest increase per second of each counter of an idle pod. They allow for keepalives and a polling loop.
var idleRates = map[string]float64{
	cpuMetric:                                0.005,
	"container_fs_reads_bytes_total":         1024,
	"container_fs_writes_bytes_total":        1024,
	"container_network_receive_bytes_total":  1024,
	"container_network_transmit_bytes_total": 1024,
}

// Activity implements diagnosis.Evidence.
func (r *Reader) Activity(p diagnosis.Period) diagnosis.Activity {
	get := func(n *node) result[diagnosis.Activity] { return n.activity[p] }
	activity, silent := read(r, p.Run.Node, get, func(w *wants) { w.activity[p] = true })
	activity.Silent = silent
	return activity
}

// activityIn reads a container's activity from its node. Without a metrics history, no container is idle.
func activityIn(ctx context.Context, conn grpc.ClientConnInterface, p diagnosis.Period, now time.Time) (diagnosis.Activity, error) {
	from := now.Add(-p.Length)
	all, err := selectSeries(ctx, timeseries.Remote(conn), from, now,
		labels.MustNewMatcher(labels.MatchRegexp, "__name__", strings.Join(slices.Sorted(maps.Keys(idleRates)), "|")),
		labels.MustNewMatcher(labels.MatchEqual, "namespace", p.Run.Namespace),
		labels.MustNewMatcher(labels.MatchEqual, "pod", p.Run.Pod))
	if err != nil && status.Code(err) != codes.Unimplemented {
		return diagnosis.Activity{}, err
	}
	if !isIdle(all, from, now) {
		return diagnosis.Activity{}, nil
	}
	lines := tail(ctx, agentv1.NewAgentServiceClient(conn), p.Run, timestamppb.New(from))
	return diagnosis.Activity{Idle: true, Lines: lines}, ctx.Err()
}

// isIdle reports whether a pod's counters cover most of a period, and have hardly risen.
func isIdle(all []storage.Series, from, now time.Time) bool {
	measured := false
	for l, samples := range decode(all, from) {
		name := l.Get("__name__")
		first, last := samples[0], samples[len(samples)-1]
		rise := last.value - first.value
		if rise < 0 || rise > idleRates[name]*now.Sub(from).Seconds() {
			return false
		}
		if name == cpuMetric && last.at.Sub(first.at) > now.Sub(from)/2 {
			measured = true
		}
	}
	return measured
}
