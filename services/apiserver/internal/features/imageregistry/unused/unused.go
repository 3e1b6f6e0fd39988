// Package unused decides which images the built-in registry removes. It does no I/O. See ../DESIGN.md.
package unused

import (
	"cmp"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/internal/model/buildimage"
	"github.com/musterhq/muster/internal/model/filesimage"
)

// Image is a manifest in a repository.
type Image struct {
	Name            string
	Digest, Subject digest.Digest
	Tags            []string
	// Parts are the manifests that an index lists.
	Parts []digest.Digest
	Push  Push
	// Revision is that of the stored Push. It is 0 if the push of the image was not recorded.
	Revision uint64
}

// Push describes the last push of an image. It is stored as JSON.
type Push struct {
	// Order increases with each push.
	Order uint64 `json:"order"`
	// Tag is empty for a push by digest.
	Tag string `json:"tag,omitempty"`
	// Part is true if an index that lists the image was pushed since.
	Part bool `json:"part,omitempty"`
	// Removed is true for some hours after the removal of an image that may have been waiting for its index.
	Removed bool `json:"removed,omitempty"`
	// Unused is when the image's grace period began.
	Unused time.Time `json:"unused,omitzero"`
}

// Reason is why an image stays. The values are part of the response to a prune.
type Reason string

// The reasons.
const (
	Tagged   Reason = "tagged"
	InUse    Reason = "inUse"
	InBackup Reason = "backup"
	Undoable Reason = "history"
	Recent   Reason = "recent"
)

// Mode says which grace periods apply.
type Mode int

// The modes.
const (
	// Routine applies all grace periods.
	Routine Mode = iota
	// Prune does not wait for an image whose tag has moved.
	Prune
	// All applies no grace period.
	All
)

// The grace periods count from when a collection first finds an image unused.
const (
	// digestGrace is for an image that a user has pushed by digest, and may deploy much later.
	digestGrace = 7 * 24 * time.Hour
	// buildGrace is for the newest builds of a repository, whose deployment may still be building other services.
	buildGrace   = 6 * time.Hour
	newestBuilds = 10
	// movedGrace is for the last images that had a tag, which a node may be pulling or a pipeline deploying.
	movedGrace = time.Hour
	lastMoved  = 3
)

// Situation is what Decide needs besides the images.
type Situation struct {
	Mode Mode
	// Needs returns why the cluster needs a digest or a generated tag, or "".
	Needs func(reference string) Reason
	// Ended reports whether a period has ended.
	Ended func(since time.Time, period time.Duration) bool
}

// Plan is the result of Decide.
type Plan struct {
	// Remove has indexes before their parts.
	Remove []Image
	// Begin and End have the images whose grace period begins, or ends because they are needed again.
	Begin, End []Image
	Kept       map[Reason]int
}

// Decide returns what a collection does.
func Decide(images []Image, s Situation) Plan {
	images = slices.SortedFunc(slices.Values(images), func(a, b Image) int { return cmp.Compare(b.Push.Order, a.Push.Order) })
	g := newGraph(images)
	g.keepNeeded(images, s.Needs)
	plan := Plan{Kept: map[Reason]int{}}
	var waiting []Image
	newer := map[[2]string]int{}
	for _, image := range images {
		grace := g.grace(image, newer, s.Mode)
		began := image.Push.Unused
		switch needed := g.kept[image.Digest] != ""; {
		case needed && !began.IsZero():
			plan.End = append(plan.End, image)
		case needed, grace == 0:
		case began.IsZero():
			plan.Begin = append(plan.Begin, image)
		case !s.Ended(began, grace):
			waiting = append(waiting, image)
		}
	}
	for _, image := range slices.Concat(plan.Begin, waiting) {
		g.keep(image.Digest, Recent)
	}
	for _, image := range images {
		if reason := g.kept[image.Digest]; reason != "" {
			plan.Kept[reason]++
		} else {
			plan.Remove = append(plan.Remove, image)
		}
	}
	slices.SortStableFunc(plan.Remove, func(a, b Image) int { return cmp.Compare(len(b.Parts), len(a.Parts)) })
	return plan
}

// graph links the manifests of all repositories, because a digest can be pulled from any.
type graph struct {
	// dependents has the parts and the referrers of each stored manifest.
	dependents map[digest.Digest][]digest.Digest
	// indexes has the indexes that list a manifest, newest first.
	indexes map[digest.Digest][]digest.Digest
	stored  map[digest.Digest]bool
	// tags has NAME and TAG of all tags.
	tags map[[2]string]bool
	kept map[digest.Digest]Reason
}

func newGraph(images []Image) *graph {
	g := &graph{
		dependents: map[digest.Digest][]digest.Digest{},
		indexes:    map[digest.Digest][]digest.Digest{},
		stored:     map[digest.Digest]bool{},
		tags:       map[[2]string]bool{},
		kept:       map[digest.Digest]Reason{},
	}
	for _, image := range images {
		g.stored[image.Digest] = true
		g.dependents[image.Digest] = append(g.dependents[image.Digest], image.Parts...)
		if image.Subject != "" {
			g.dependents[image.Subject] = append(g.dependents[image.Subject], image.Digest)
		}
		for _, part := range image.Parts {
			g.indexes[part] = append(g.indexes[part], image.Digest)
		}
		for _, tag := range image.Tags {
			g.tags[[2]string{image.Name, tag}] = true
		}
	}
	return g
}

// keep keeps a manifest and its dependents, unless they already have a reason.
func (g *graph) keep(d digest.Digest, reason Reason) {
	for queue := []digest.Digest{d}; len(queue) > 0; queue = queue[1:] {
		if next := queue[0]; g.kept[next] == "" {
			g.kept[next] = reason
			queue = append(queue, g.dependents[next]...)
		}
	}
}

func (g *graph) keepNeeded(images []Image, needs func(string) Reason) {
	for _, image := range images {
		if reason := image.reason(needs); reason != "" {
			g.keep(image.Digest, reason)
		}
	}
	// A needed part keeps only one index, because all builds may share a part.
	isKept := func(d digest.Digest) bool { return g.kept[d] != "" }
	for _, image := range images {
		reason, indexes := needs(image.Digest.String()), g.indexes[image.Digest]
		if reason != "" && len(indexes) > 0 && !slices.ContainsFunc(indexes, isKept) {
			g.keep(indexes[0], reason)
		}
	}
}

func (i Image) reason(needs func(string) Reason) Reason {
	reason := needs(i.Digest.String())
	for _, tag := range i.Tags {
		if !buildimage.IsTag(i.Name, tag) {
			return Tagged
		}
		reason = cmp.Or(reason, needs(tag))
	}
	return reason
}

// grace returns how long an image stays once it is unused. It is called for the newest image first, and counts in newer.
func (g *graph) grace(image Image, newer map[[2]string]int, mode Mode) time.Duration {
	isGenerated := slices.ContainsFunc(image.Tags, func(tag string) bool { return buildimage.IsTag(image.Name, tag) })
	wasPart := image.Revision == 0 && len(g.indexes[image.Digest]) > 0
	switch {
	case mode == All:
	case isGenerated, filesimage.Is(image.Name):
		repository := [2]string{image.Name}
		newer[repository]++
		if newer[repository] <= newestBuilds {
			return buildGrace
		}
	case image.Push.Tag != "":
		tag := [2]string{image.Name, image.Push.Tag}
		newer[tag]++
		if mode == Routine && g.tags[tag] && newer[tag] <= 1+lastMoved {
			return movedGrace
		}
	case !image.Push.Part && !wasPart && !g.stored[image.Subject]:
		return digestGrace
	}
	return 0
}
