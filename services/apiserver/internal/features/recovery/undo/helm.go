package undo

import (
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

// uninstallOf returns the changes of the `helm uninstall` to which a change belongs, or none.
func (c *cluster) uninstallOf(change plan.Change) ([]plan.Change, error) {
	release, byHelm := change.Release()
	if !byHelm {
		return nil, nil
	}
	since := timestamppb.New(change.Time.Add(-commandTime))
	until := timestamppb.New(change.Time.Add(commandTime))
	secrets, err := c.collect(&historyv1.ListChangesRequest{Namespace: release.Namespace, Resource: "secrets", Since: since, Until: until})
	if status.Code(err) == codes.PermissionDenied {
		return nil, nil
	}
	first, last, ok := plan.UninstallAround(change, secrets)
	if err != nil || !ok {
		return nil, err
	}
	q := &historyv1.ListChangesRequest{User: change.User, AfterId: first - 1, Since: since, Until: until}
	if last != 0 {
		q.BeforeId = last + 1
	}
	parts, err := c.collect(q)
	if status.Code(err) == codes.PermissionDenied {
		q.Namespace = release.Namespace
		c.confined = true
		parts, err = c.collect(q)
	}
	return slices.DeleteFunc(parts, func(part plan.Change) bool {
		other, _ := part.Release()
		return other != release || part.User != change.User
	}), err
}
