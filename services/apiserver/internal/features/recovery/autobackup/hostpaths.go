package autobackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/security/access"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxWorkloads limits the workloads that the status of a host path names.
const maxWorkloads = 10

func newHostPath(node, path string) volume {
	return volume{name: hostpaths.Title(node, path), nodeName: node, hostPath: path}
}

// decidedHostPaths returns a volume for each policy.
func decidedHostPaths(view state.View, policies hostpaths.Policies) []volume {
	var volumes []volume
	for _, p := range policies {
		v := newHostPath(p.Node, p.Path)
		if p.Obstacle != "" {
			v.skipped = backupv1.VolumeState_VOLUME_STATE_UNPROTECTED
			v.reason = p.Obstacle + "; see `muster backup host-path --help`"
			volumes = append(volumes, v)
			continue
		}
		if !p.Include {
			v.skipped = backupv1.VolumeState_VOLUME_STATE_EXCLUDED
			v.reason = "an administrator has excluded the host path"
			volumes = append(volumes, v)
			continue
		}
		v.handle = hostpaths.Handle(p.Node, p.Path)
		v.host = access.HostLabel(p.Node)
		node := new(corev1.Node)
		if load(view, "nodes", p.Node, node) {
			v.node = node
		}
		if v.node != nil && nodefeatures.Level(v.node) < level.Floor {
			v.skipped = backupv1.VolumeState_VOLUME_STATE_UNPROTECTED
			v.reason = "node " + p.Node + " does not run a current Muster agent"
		}
		volumes = append(volumes, v)
	}
	return volumes
}

// load decodes a cluster-scoped object, and reports whether it exists.
func load(view state.View, resource, name string, into interface{ Unmarshal([]byte) error }) bool {
	e, ok := view.Get(state.Key{Resource: resource, Name: name})
	return ok && into.Unmarshal(e.Value()) == nil
}

// hostPathsIn returns the host paths that have a policy or a selected use, with the workloads of those uses. A path
// below a policy's directory counts as that directory.
func hostPathsIn(view state.View, selected func(hostpaths.Use) bool) []volume {
	policies := hostpaths.PoliciesIn(view)
	volumes := decidedHostPaths(view, policies)
	index := map[string]int{}
	for i, v := range volumes {
		index[v.name] = i
	}
	for _, use := range hostpaths.Uses(hostpaths.In(view)) {
		if use.Node == "" || !selected(use) {
			continue
		}
		policy, _ := policies.For(use.Node, use.Path)
		name := hostpaths.Title(use.Node, cmp.Or(policy.Path, use.Path))
		if _, known := index[name]; !known {
			index[name] = len(volumes)
			volumes = append(volumes, undecided(view, use))
		}
		v := &volumes[index[name]]
		if len(v.workloads) < maxWorkloads && !slices.Contains(v.workloads, use.Workload()) {
			v.workloads = append(v.workloads, use.Workload())
		}
	}
	slices.SortFunc(volumes, func(a, b volume) int {
		return cmp.Or(strings.Compare(a.nodeName, b.nodeName), strings.Compare(a.hostPath, b.hostPath))
	})
	return volumes
}

// inlineHostPathsIn omits the directories of PersistentVolumes, which have their own status.
func inlineHostPathsIn(view state.View) []volume {
	return hostPathsIn(view, func(use hostpaths.Use) bool { return use.Volume == "" })
}

// decidedDirectories returns the PersistentVolumes whose directories have a policy on every node that uses them.
func decidedDirectories(view state.View) map[string]bool {
	policies := hostpaths.PoliciesIn(view)
	if len(policies) == 0 {
		return nil
	}
	decided := map[string]bool{}
	for _, use := range hostpaths.Uses(hostpaths.In(view)) {
		soFar, seen := decided[use.Volume]
		if use.Node != "" && (soFar || !seen) {
			_, decided[use.Volume] = policies.For(use.Node, use.Path)
		}
	}
	return decided
}

// asDirectory returns the status of a PersistentVolume that is a host path. Once decided, the path has its own status.
func (v volume) asDirectory(dir string, decided bool) volume {
	if decided {
		v.skipped = backupv1.VolumeState_VOLUME_STATE_EXCLUDED
		v.reason = fmt.Sprintf("it counts as the host path %.200q: see `muster backup host-path list`", dir)
	} else {
		v.reason += fmt.Sprintf(": include or exclude %.200q with `muster backup host-path`", dir)
	}
	return v
}

// checkDestination returns an error if each backup of a host path would contain all earlier backups. A server has the
// name of its machine's node.
func (s *Service) checkDestination(node, path string) error {
	if path == "" || node != s.config.Name || !poddata.Within(s.target().own.Location, path) {
		return nil
	}
	return fmt.Errorf("%s contains the backup destination %s: include the subdirectories separately", hostpaths.Title(node, path), s.target().own.Location)
}

func undecided(view state.View, use hostpaths.Use) volume {
	v := newHostPath(use.Node, use.Path)
	v.skipped = backupv1.VolumeState_VOLUME_STATE_UNPROTECTED
	v.reason = "a host path of " + use.Workload() + ": include or exclude it with `muster backup host-path`"
	if view.Level() >= level.DefaultProtection {
		v.skipped = backupv1.VolumeState_VOLUME_STATE_PENDING
		v.reason = "the next backup will include this host path of " + use.Workload()
	}
	var pv corev1.PersistentVolume
	if load(view, "persistentvolumes", use.Volume, &pv) && localvolume.PolicyOf(pv.Annotations).SkipBackup {
		v.skipped = backupv1.VolumeState_VOLUME_STATE_EXCLUDED
		v.reason = "PersistentVolume " + pv.Name + " is excluded"
	}
	return v
}

// ListHostPaths implements BackupService. It works without a leader.
func (s *Service) ListHostPaths(ctx context.Context, r *backupv1.ListHostPathsRequest) (*backupv1.ListHostPathsResponse, error) {
	if user, _ := access.UserFrom(ctx); user.NodeName() != "" && user.NodeName() != r.GetNode() {
		return nil, status.Error(codes.PermissionDenied, "a node may list only its own host paths")
	}
	view := s.config.Replica.Store().View()
	paths := hostPathsIn(view, func(use hostpaths.Use) bool { return r.GetNamespace() == "" || use.Namespace == r.GetNamespace() })
	paths = slices.DeleteFunc(paths, func(v volume) bool {
		otherNode := r.GetNode() != "" && v.nodeName != r.GetNode()
		otherNamespace := r.GetNamespace() != "" && len(v.workloads) == 0
		return otherNode || otherNamespace
	})
	return &backupv1.ListHostPathsResponse{HostPaths: s.describeVolumes(view, paths)}, nil
}

// SetHostPathPolicy implements BackupService.
func (s *Service) SetHostPathPolicy(ctx context.Context, r *backupv1.SetHostPathPolicyRequest) (*backupv1.SetHostPathPolicyResponse, error) {
	path, err := hostpaths.Clean(r.GetPath())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	view, err := s.active(ctx)
	if err != nil {
		return nil, err
	}
	policy := hostpaths.Policy{Node: r.GetNode(), Path: path, Include: r.GetPolicy() == backupv1.HostPathPolicy_HOST_PATH_POLICY_INCLUDE}
	store := s.storePolicy
	switch r.GetPolicy() {
	case backupv1.HostPathPolicy_HOST_PATH_POLICY_INCLUDE:
		err = cmp.Or(checkPolicy(view, policy), s.checkDestination(policy.Node, path))
	case backupv1.HostPathPolicy_HOST_PATH_POLICY_EXCLUDE:
		err = checkPolicy(view, policy)
	case backupv1.HostPathPolicy_HOST_PATH_POLICY_NONE:
		store = s.withdrawPolicy
		if present, _ := hostpaths.PoliciesIn(view).For(policy.Node, path); present.Path != path {
			err = fmt.Errorf("%s is neither included nor excluded: see `muster backup host-path list`", hostpaths.Title(policy.Node, path))
		}
	default:
		return nil, status.Error(codes.InvalidArgument, "the policy is unknown")
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	if err := store(ctx, policy); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	s.logger.Info("host path policy set", "node", policy.Node, "path", path, "policy", r.GetPolicy().String(), "caller", caller(ctx))
	return &backupv1.SetHostPathPolicyResponse{}, nil
}

// storePolicy stores a policy in place of the automatic policies below it.
func (s *Service) storePolicy(ctx context.Context, policy hostpaths.Policy) error {
	superseded := hostpaths.PoliciesIn(s.config.Replica.Store().View()).SupersededBy(policy)
	for _, old := range superseded {
		if err := s.withdrawPolicy(ctx, old); err != nil {
			return err
		}
	}
	return s.applyPolicy(ctx, policy, policy.Put())
}

func (s *Service) withdrawPolicy(ctx context.Context, policy hostpaths.Policy) error {
	policy.Include = false
	return s.applyPolicy(ctx, policy, policy.Remove())
}

// applyPolicy applies the operation of a policy. A path that is no longer included also loses its guard.
func (s *Service) applyPolicy(ctx context.Context, policy hostpaths.Policy, operation *storev1.Operation) error {
	for {
		view := s.config.Replica.Store().View()
		operations := []*storev1.Operation{operation}
		node := stored.Get[corev1.Node](view, "nodes", "", policy.Node)
		if node != nil && !policy.Include && poddata.Forget(&node.ObjectMeta, policy.Path) {
			put, err := stored.Rewrite(view, "nodes", node)
			if err != nil {
				return err
			}
			operations = append(operations, put)
		}
		if _, err := s.apply(ctx, operations...); !errors.Is(err, errChanged) {
			return err
		}
	}
}

func checkPolicy(view state.View, policy hostpaths.Policy) error {
	policies := hostpaths.PoliciesIn(view)
	present, _ := policies.For(policy.Node, policy.Path)
	_, exists := view.Get(state.Key{Resource: "nodes", Name: policy.Node})
	if !exists && present.Path != policy.Path {
		return fmt.Errorf("node %.253q does not exist: see `muster node list`", policy.Node)
	}
	return policies.Check(policy)
}
