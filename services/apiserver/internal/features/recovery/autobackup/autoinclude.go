package autobackup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/poddata"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// previewTimeout limits the measuring of host paths during the test of a destination.
const previewTimeout = 10 * time.Second

// candidatesIn returns the host paths that workloads write to, and that are neither included nor excluded. A directory
// precedes its subdirectories.
func candidatesIn(view state.View) (candidates []hostpaths.Policy) {
	if view.Level() < level.DefaultProtection {
		return nil
	}
	decided := slices.DeleteFunc(hostpaths.PoliciesIn(view), func(p hostpaths.Policy) bool { return p.Obstacle != "" })
	for _, use := range hostpaths.Uses(hostpaths.In(view)) {
		_, isDecided := decided.For(use.Node, use.Path)
		if use.Node != "" && !isDecided && undecided(view, use).skipped != backupv1.VolumeState_VOLUME_STATE_EXCLUDED {
			candidates = append(candidates, hostpaths.Policy{Node: use.Node, Path: use.Path, Include: true, Automatic: true})
		}
	}
	return slices.Compact(candidates)
}

// updateHostPaths includes the host paths that workloads have begun to use, and withdraws the automatic decisions that are obsolete.
// A path whose backup would fail is not included, because it would stop the backups of its pod's volumes.
func (s *Service) updateHostPaths(ctx context.Context) error {
	view, err := s.latest(ctx)
	if err != nil {
		return err
	}
	uses := hostpaths.Uses(hostpaths.In(view))
	for _, p := range hostpaths.PoliciesIn(view) {
		if p.Automatic && s.isObsolete(ctx, p, uses) {
			err = errors.Join(err, s.withdrawPolicy(ctx, p))
		}
	}
	for _, candidate := range candidatesIn(view) {
		err = errors.Join(err, s.decide(ctx, candidate))
	}
	return err
}

func (s *Service) decide(ctx context.Context, next hostpaths.Policy) error {
	_, obstacle := s.obstacleTo(ctx, next)
	// An administrator may have decided meanwhile, or a parent directory may have been included.
	present, exists := hostpaths.PoliciesIn(s.config.Replica.Store().View()).For(next.Node, next.Path)
	next.Obstacle = oneLine(obstacle)
	next.Include = obstacle == nil
	if (exists && present.Obstacle == "") || present == next || ctx.Err() != nil {
		return ctx.Err()
	}
	if next.Include {
		s.logger.Info("backups include a new host path", "node", next.Node, "path", next.Path)
	}
	return s.storePolicy(ctx, next)
}

// obstacleTo returns the size of a host path, and why it cannot be included.
func (s *Service) obstacleTo(ctx context.Context, p hostpaths.Policy) (size int64, _ error) {
	policies := hostpaths.PoliciesIn(s.config.Replica.Store().View())
	if err := cmp.Or(policies.Check(p), s.checkDestination(p.Node, p.Path)); err != nil {
		return 0, err
	}
	found, err := s.evaluate(ctx, p)
	if err == nil && found.GetObstacle() != "" {
		err = errors.New(found.GetObstacle())
	}
	return found.GetSize(), err
}

func (s *Service) evaluate(ctx context.Context, p hostpaths.Policy) (*volumev1.EvaluateHostPathResponse, error) {
	v := volume{host: p.Node, node: stored.Get[corev1.Node](s.config.Replica.Store().View(), "nodes", "", p.Node)}
	if err := v.unreachable(); err != nil {
		return nil, err
	}
	return s.config.Data.Evaluate(ctx, v.node, p.Path)
}

// isObsolete reports whether an automatic policy protects nothing. The data of a removed workload stays in the backups for
// as long as it is on its node. The last backup of a lost node stays for as long as a workload waits for that node.
func (s *Service) isObsolete(ctx context.Context, p hostpaths.Policy, uses []hostpaths.Use) bool {
	isUsed := slices.ContainsFunc(uses, func(use hostpaths.Use) bool {
		mayWaitForNode := use.Node == "" && use.Kind != "daemonset"
		return poddata.Within(use.Path, p.Path) && (use.Node == p.Node || mayWaitForNode)
	})
	if isUsed {
		return false
	}
	_, hasNode := s.config.Replica.Store().View().Get(state.Key{Resource: "nodes", Name: p.Node})
	if !p.Include || !hasNode {
		return true
	}
	found, err := s.evaluate(ctx, p)
	return err == nil && !found.GetHasData()
}

// previewHostPaths returns the host paths that the next backup includes for the first time. A path that it
// cannot measure in time has no size.
func (s *Service) previewHostPaths(ctx context.Context) (paths []*backupv1.Volume) {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	var included hostpaths.Policies
	for _, p := range candidatesIn(s.config.Replica.Store().View()) {
		if _, isCovered := included.For(p.Node, p.Path); isCovered {
			continue
		}
		size, obstacle := s.obstacleTo(ctx, p)
		if obstacle == nil || ctx.Err() != nil {
			included = append(included, p)
			paths = append(paths, &backupv1.Volume{Name: hostpaths.Title(p.Node, p.Path), Node: p.Node, HostPath: p.Path, Size: size})
		}
	}
	return paths
}
