package unattended

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/follow"
)

// pullTimeout limits a check, which includes the pull of a new image.
const pullTimeout = 30 * time.Minute

// Images is the state of a project's followed tags.
type Images struct {
	// Changed is true if UpdateImages has work to do.
	Changed bool
	// Next is the time of the next check. It is zero if the project follows no tag.
	Next time.Time
	// Rejected has the tags' current images that have been rolled back.
	Rejected []string
	// Unreachable has the failures of the last checks, and of new images that cannot be rolled back.
	Unreachable error
}

// CheckImages resolves the tags that are due. It needs no checkout, and changes no service.
func CheckImages(ctx context.Context, c Cluster, name string) (Images, error) {
	var images Images
	t, err := loadTags(ctx, c, name)
	if err != nil {
		return images, err
	}
	for _, name := range slices.Sorted(maps.Keys(t.Tags)) {
		tag := t.Tags[name]
		if tag.Interval == 0 {
			continue
		}
		if !time.Now().Before(tag.Due()) {
			t.check(ctx, name)
		}
		if tag.Failure != "" {
			images.Unreachable = errors.Join(images.Unreachable, fmt.Errorf("check for a new image %s: %s", name, tag.Failure))
		}
		if broken := tag.Broken(t.users[name]); len(broken) > 0 && !tag.Moved {
			images.Unreachable = errors.Join(images.Unreachable, fmt.Errorf("service %s fails with the new image %s@%s, and no "+
				"earlier image is known to be safe for its data: push a working image, or commit another tag", broken[0], name, tag.Pinned))
		}
		if images.Next.IsZero() || tag.Due().Before(images.Next) {
			images.Next = tag.Due()
		}
		images.Changed = images.Changed || tag.NeedsUpdate(t.users[name])
	}
	images.Rejected = t.Rejected()
	return images, cmp.Or(ctx.Err(), t.Save(ctx))
}

// tags is the stored state, with the services that use each tag.
type tags struct {
	*follow.State
	client *compose.Client
	users  map[string]follow.Users
}

func loadTags(ctx context.Context, c Cluster, name string) (*tags, error) {
	client := c.stateClient(name)
	state, err := follow.Load(ctx, client.API, client.Namespace, name)
	if err != nil {
		return nil, err
	}
	t := &tags{State: state, client: client}
	return t, t.observe(ctx)
}

func (t *tags) observe(ctx context.Context) (err error) {
	if len(t.Tags) == 0 {
		return nil
	}
	t.users, err = t.client.TagUsers(ctx)
	if err != nil {
		return err
	}
	for name, tag := range t.Tags {
		tag.Observe(t.users[name])
	}
	return nil
}

func (t *tags) check(ctx context.Context, name string) {
	limited, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	digest, err := t.client.ResolveTag(limited, t.Tags[name].Service, name)
	if ctx.Err() == nil { // An interrupted check stays due.
		t.Tags[name].Record(time.Now(), digest, err)
	}
}

// declare adds a commit's tags. A new tag gets the digest that its services run, or else the registry's. The other
// tags stay until the commit works, because its revert needs their digests.
func (t *tags) declare(ctx context.Context, declared map[string]follow.Tag, force bool) error {
	for name := range declared {
		t.Tags[name] = cmp.Or(t.Tags[name], &follow.Tag{})
	}
	if err := t.observe(ctx); err != nil {
		return err
	}
	for name, tag := range t.Tags {
		tag.Service = declared[name].Service
		tag.Interval = declared[name].Interval
		if force {
			tag.Checked = time.Time{}
		}
		if tag.Stable != "" || tag.Interval == 0 {
			continue
		}
		t.check(ctx, name)
		tag.Advance()
		if tag.Pinned == "" {
			return fmt.Errorf("nothing was changed: service %s: %s", tag.Service, tag.Failure)
		}
	}
	return nil
}
