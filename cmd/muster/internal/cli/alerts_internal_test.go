package cli

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
)

// scriptedAlerts ends each List with the next code.
type scriptedAlerts struct {
	alertsv1.AlertServiceClient
	codes []codes.Code
}

func (s *scriptedAlerts) List(context.Context, *alertsv1.ListRequest, ...grpc.CallOption) (*alertsv1.ListResponse, error) {
	code := s.codes[0]
	s.codes = s.codes[1:]
	return nil, status.Error(code, "scripted")
}

func TestAlertsSeekAQuorum(t *testing.T) {
	const left = codes.Unavailable
	for name, c := range map[string]struct {
		codes         []codes.Code
		found, failed bool
	}{
		"a user of another namespace": {codes: []codes.Code{codes.PermissionDenied}, found: true},
		"a minority of two":           {codes: []codes.Code{left, left, codes.OK}, found: true},
		"no quorum":                   {codes: []codes.Code{left, left, left}},
		"no server":                   {codes: []codes.Code{codes.DeadlineExceeded}, failed: true},
	} {
		found, err := seekQuorum(t.Context(), &scriptedAlerts{codes: c.codes})
		if found != c.found || (err != nil) != c.failed {
			t.Errorf("%s: got %v and %v", name, found, err)
		}
	}
}
