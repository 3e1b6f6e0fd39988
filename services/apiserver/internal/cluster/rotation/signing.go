package rotation

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth/serviceaccount"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// checkSigningOptions validates the algorithm and the delay.
func checkSigningOptions(request *rotationv1.BeginRequest) error {
	algorithm := request.GetAlgorithm()
	switch {
	case algorithm == "" && request.DelaySeconds == nil:
		return nil
	case request.GetKey() != signing:
		return status.Error(codes.InvalidArgument, "only the signing key has an algorithm and a delay: omit them")
	case algorithm != "" && algorithm != serviceaccount.ES256 && algorithm != serviceaccount.RS256:
		return status.Errorf(codes.InvalidArgument, "algorithm %.20q: use ES256 or RS256", algorithm)
	}
	return nil
}

// delay keeps the new key from signing for the requested time from now.
func (r *record) delay(request *rotationv1.BeginRequest) {
	r.UseAfter = time.Time{}
	if request.GetDelaySeconds() > 0 {
		r.UseAfter = time.Now().UTC().Add(time.Duration(request.GetDelaySeconds()) * time.Second)
	}
}

// amend applies a request to a running rotation of the signing key.
func (s *Service) amend(view state.View, r *record, request *rotationv1.BeginRequest) error {
	if r.Phase != trust && request.GetDelaySeconds() > 0 {
		return status.Error(codes.FailedPrecondition, "the running rotation's key already signs tokens, so it cannot be delayed: run `muster rotate finish`, then rotate again")
	}
	if request.GetAlgorithm() != "" && request.GetAlgorithm() != s.signingAlgorithm(*r) {
		return status.Error(codes.FailedPrecondition, "the running rotation has another algorithm: finish it with `muster rotate finish`, then rotate again")
	}
	if request.DelaySeconds != nil {
		r.delay(request)
	}
	return s.skip(view, r, request.GetSkip())
}

// signingAlgorithm returns the algorithm of the newest signing key, or "" if this server cannot read the key.
func (s *Service) signingAlgorithm(r record) string {
	held := s.config.Held()
	opened, err := r.open(held.Authority)
	if err != nil {
		return ""
	}
	newest := held.Signing
	if last, ok := opened[signing]; ok {
		newest = last.New
	}
	keys, err := serviceaccount.ParseKeys(newest)
	if err != nil {
		return ""
	}
	return keys.Algorithm()
}
