package address

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Within is how soon another node answers for the address of one that is lost, and how long two
// nodes may say that they have it.
const Within = 5 * time.Second

// Measure is what a client saw of one fault.
type Measure struct {
	Fault string
	// Silence is the longest time during which nothing answered, and Both how long two nodes
	// said at once that they have the address.
	Silence, Both time.Duration
	// Moved says that another node had the address in the end.
	Moved bool
	stays bool
}

// Broken is the promise that was not kept; "" when all were.
func (m Measure) Broken() string {
	switch {
	case m.Silence > Within:
		return fmt.Sprintf("%s: nothing answered for %v", m.Fault, m.Silence)
	case m.Both > Within:
		return fmt.Sprintf("%s: two nodes said for %v that they have the address", m.Fault, m.Both)
	case m.stays && m.Moved:
		return m.Fault + ": the address moved, though no server could say where to"
	}
	return ""
}

// Each tries every fault once, with all else whole, and tells of each.
func (s *Site) Each(ctx context.Context, tell func(Measure)) error {
	for _, f := range faults {
		if ctx.Err() != nil {
			return nil
		}
		if f.majority && len(s.cluster.Members()) < 3 {
			continue
		}
		m, err := s.measure(ctx, f)
		if err != nil {
			return fmt.Errorf("%s: %w", f.kind, err)
		}
		tell(m)
	}
	return nil
}

func (s *Site) measure(ctx context.Context, f fault) (Measure, error) {
	m := Measure{Fault: f.kind, stays: f.stays}
	owner, err := s.owner(ctx)
	if err != nil {
		return m, err
	}
	begun := time.Now()
	mend, err := f.begin(s, ctx, owner)
	if err == nil {
		wait.Sleep(ctx, f.length)
	}
	if mend != nil {
		err = errors.Join(err, mend(context.WithoutCancel(ctx)))
	}
	if err != nil || ctx.Err() != nil {
		return m, err
	}
	// One that comes back may still think that the address is its own.
	if err := s.settle(ctx); err != nil {
		return m, fmt.Errorf("after it was mended: %w", err)
	}
	heir, err := s.owner(ctx)
	m.Silence, m.Both, m.Moved = s.client.silence(begun, time.Now()), s.finder.both(begun), heir != owner
	return m, err
}
