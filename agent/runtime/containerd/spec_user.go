package containerd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/pkg/oci"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/finding"
)

// withUser sets the user and the groups.
func withUser(u runtime.User, imageUser string) oci.SpecOpts {
	return func(ctx context.Context, c oci.Client, ctr *containers.Container, s *oci.Spec) error {
		if err := withAccount(u, imageUser)(ctx, c, ctr, s); err != nil {
			return err
		}
		who := &s.Process.User
		if u.NonRoot && (who.UID == 0 || who.UID > math.MaxInt32) {
			err := fmt.Errorf("container has runAsNonRoot and its user %q has UID %d in the image", u.Name, who.UID)
			return finding.Finding{Code: finding.InvalidConfig, Args: finding.Args{Fault: finding.RunsAsRoot, Detail: err.Error()}}.Wrap(err)
		}
		if len(u.GroupNames) > 0 {
			if err := oci.WithAppendAdditionalGroups(u.GroupNames...)(ctx, c, ctr, s); err != nil {
				return fmt.Errorf("look up the additional groups in the image's /etc/group; use numbers for groups that it lacks: %w", err)
			}
		}
		for _, g := range u.ExtraGroups {
			who.AdditionalGids = append(who.AdditionalGids, uint32(g))
		}
		slices.Sort(who.AdditionalGids) // These include the primary group.
		who.AdditionalGids = slices.Compact(who.AdditionalGids)
		return nil
	}
}

// withAccount looks up the user and its groups in the image. runAsUser replaces the image's USER, including its group.
// A user without a group has the primary group from the image's /etc/passwd, or else group 0.
func withAccount(u runtime.User, imageUser string) oci.SpecOpts {
	asDocker := u.Name != ""
	user, group, _ := strings.Cut(cmp.Or(u.Name, imageUser), ":")
	if u.UID != nil && !asDocker {
		user, group = strconv.FormatInt(*u.UID, 10), ""
	}
	// In Docker, a group replaces the user's groups from /etc/group.
	withMemberships := !u.OnlyExtraGroups && (!asDocker || group == "")
	if u.GID != nil {
		group = strconv.FormatInt(*u.GID, 10)
	}
	user = cmp.Or(user, "0")
	return func(ctx context.Context, c oci.Client, ctr *containers.Container, s *oci.Spec) error {
		err := oci.WithUser(strings.TrimSuffix(user+":"+group, ":"))(ctx, c, ctr, s)
		unknownGroup := errors.Is(err, oci.ErrNoGroupsFound) || errors.Is(err, fs.ErrNotExist)
		if unknownGroup {
			err = oci.WithUser(user)(ctx, c, ctr, s) // Kubernetes does not look up the image's group.
		}
		switch unknownUser := errors.Is(err, oci.ErrNoUsersFound) || errors.Is(err, fs.ErrNotExist); {
		case unknownUser && asDocker:
			return fmt.Errorf("the user %q is not in the image's /etc/passwd; use one of the image's users, or a number", user)
		case unknownUser:
			return fmt.Errorf("the image's user %q is not in its /etc/passwd; set runAsUser in the securityContext: %w", user, err)
		case unknownGroup && asDocker:
			return fmt.Errorf("the group %q is not in the image's /etc/group; use one of the image's groups, or a number", group)
		case err != nil || !withMemberships:
			return err
		}
		return oci.WithAdditionalGIDs(user)(ctx, c, ctr, s)
	}
}
