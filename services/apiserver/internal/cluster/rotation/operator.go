package rotation

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/security/access"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// reportTimeout is how long Begin waits for members' reports. They report every ten seconds.
const reportTimeout = 15 * time.Second

// change reads, edits and writes the record, and retries on a conflict.
func (s *Service) change(ctx context.Context, edit func(state.View, *record) error) error {
	for {
		view, r, err := s.read(ctx)
		if err != nil {
			return status.Error(codes.Unavailable, err.Error())
		}
		if err := edit(view, &r); err != nil {
			return err
		}
		switch err := s.write(ctx, r); {
		case err == nil:
			return nil
		case !errors.Is(err, errConflict):
			return status.Error(codes.Unavailable, err.Error())
		}
	}
}

// Begin implements RotationService.
func (s *Service) Begin(ctx context.Context, request *rotationv1.BeginRequest) (*rotationv1.BeginResponse, error) {
	key := request.GetKey()
	if phases[key] == nil {
		return nil, status.Error(codes.InvalidArgument, "key: must be the CA, the gossip key or the signing key")
	}
	err := s.change(ctx, func(view state.View, r *record) error {
		if err := checkSigningOptions(request); err != nil {
			return err
		}
		if r.phaseOf(signing) != idle && (request.GetAlgorithm() != "" || request.DelaySeconds != nil) {
			return s.amend(view, r, request)
		}
		if r.Phase != idle {
			return status.Errorf(codes.FailedPrecondition, "only one key can be rotated at a time, and `muster rotate %s` has not finished: `muster rotate status` shows what it is waiting for", names[r.Key])
		}
		if err := s.checkUpgrade(view); err != nil {
			return err
		}
		if err := s.skip(view, r, request.GetSkip()); err != nil {
			return err
		}
		if err := s.awaitReports(ctx, r.Skipped); err != nil {
			return err
		}
		r.Step, r.Key, r.Phase, r.Since = r.Step+1, key, trust, time.Now().UTC()
		r.delay(request)
		return s.addSuccessor(r, request.GetAlgorithm())
	})
	if err != nil {
		return nil, err
	}
	s.logger.Info("key rotation started", "key", names[key], "without", request.GetSkip())
	return &rotationv1.BeginResponse{}, nil
}

// checkUpgrade rejects a rotation during an upgrade. The upgrade order is valid only under the CA that it was signed with.
func (s *Service) checkUpgrade(view state.View) error {
	if why := s.config.Upgrading(view); why != "" {
		return status.Errorf(codes.FailedPrecondition, "keys cannot be rotated during an upgrade (%q): finish it or roll it back; `muster upgrade status` says how", why)
	}
	return nil
}

// addSuccessor generates the new key and adds it to the record.
func (s *Service) addSuccessor(r *record, algorithm string) error {
	held := s.config.Held()
	opened, err := r.open(held.Authority)
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	made, err := generate(r.Key, held, cmp.Or(algorithm, s.signingAlgorithm(*r)))
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	if last, ok := opened[r.Key]; ok { // This server may have been offline during the last rotation.
		made.Old, made.OldCert = last.New, last.NewCert
	}
	opened[r.Key] = made
	if r.Sealed, err = opened.seal(held.Authority); err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	return nil
}

// awaitReports fails if a member has never reported.
func (s *Service) awaitReports(ctx context.Context, skipped []string) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for {
		view := s.config.Replica.Store().View()
		silent := slices.DeleteFunc(members(view, s.config.Servers()), func(member string) bool {
			_, reported := reportOf(view, member)
			return reported || slices.Contains(skipped, member)
		})
		if len(silent) == 0 {
			return nil
		}
		if ctx.Err() != nil {
			return status.Errorf(codes.FailedPrecondition, "these members have never reported their keys: %s; start them, "+
				"delete a node that is gone, or continue without a member with --skip %s", strings.Join(silent, ", "), silent[0])
		}
		s.config.Replica.Store().WaitChange(ctx, reportsTable, view.Revision())
	}
}

// skip adds members that the rotation does not wait for.
func (s *Service) skip(view state.View, r *record, skipped []string) error {
	all := append(members(view, s.config.Servers()), rootCAs, tokenSecrets)
	for _, member := range skipped {
		if !slices.Contains(all, member) {
			return status.Errorf(codes.NotFound, "%q is not a member: use the name that `muster rotate status` shows, such as node/NAME or server/NAME", member)
		}
		if !slices.Contains(r.Skipped, member) {
			r.Skipped = append(r.Skipped, member)
		}
	}
	// The remaining servers must form a quorum once the skipped ones are locked out.
	servers := s.config.Servers()
	left := slices.DeleteFunc(slices.Clone(servers), func(name string) bool { return slices.Contains(r.Skipped, server+"/"+name) })
	if 2*len(left) <= len(servers) {
		return status.Error(codes.FailedPrecondition, "a quorum of servers must take part in a rotation: start them, or remove the lost servers (`muster member remove`)")
	}
	return nil
}

var errIdle = status.Error(codes.FailedPrecondition, "no key rotation is in progress: `muster rotate --help` says how to start one")

// Skip implements RotationService.
func (s *Service) Skip(ctx context.Context, request *rotationv1.SkipRequest) (*rotationv1.SkipResponse, error) {
	err := s.change(ctx, func(view state.View, r *record) error {
		if r.Phase == idle {
			return errIdle
		}
		return s.skip(view, r, request.GetMembers())
	})
	if err != nil {
		return nil, err
	}
	s.logger.Warn("key rotation skips members", "members", request.GetMembers())
	return &rotationv1.SkipResponse{}, nil
}

// Finish implements RotationService.
func (s *Service) Finish(ctx context.Context, request *rotationv1.FinishRequest) (*rotationv1.FinishResponse, error) {
	err := s.change(ctx, func(view state.View, r *record) error {
		switch {
		case r.Phase == idle:
			return errIdle
		case r.Key != request.GetKey() || (r.Phase != ready && !r.Finishing):
			return status.Errorf(codes.FailedPrecondition, "`muster rotate %s` is not ready to be finished: `muster rotate status` shows what it is waiting for", names[r.Key])
		case r.Key == ca && s.outdated(access.PeerCertificate(ctx)):
			return status.Error(codes.FailedPrecondition, "your own certificate was issued by the old CA and would be rejected: run `muster rotate kubeconfig` first")
		}
		r.Finishing = true
		return s.checkUpgrade(view)
	})
	if err != nil {
		return nil, err
	}
	s.logger.Info("dropping the old key was approved", "key", names[request.GetKey()])
	return &rotationv1.FinishResponse{}, nil
}

// Status implements RotationService.
func (s *Service) Status(ctx context.Context, _ *rotationv1.StatusRequest) (*rotationv1.StatusResponse, error) {
	view, r, err := s.read(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	out := &rotationv1.StatusResponse{Key: r.Key, Phase: r.Phase, Phases: phases[r.Key], Finishing: r.Finishing, SigningAlgorithm: s.signingAlgorithm(r)}
	for _, key := range slices.Sorted(maps.Keys(r.Replaced)) {
		out.Replaced = append(out.Replaced, &rotationv1.Replacement{Key: key, Time: timestamppb.New(r.Replaced[key])})
	}
	if r.Phase == idle {
		return out, nil
	}
	out.Since, out.Behind = timestamppb.New(r.Since), s.behind(view, r, members(view, s.config.Servers()))
	if at := r.notBefore(); time.Now().Before(at) {
		out.NotBefore = timestamppb.New(at)
	}
	return out, nil
}
