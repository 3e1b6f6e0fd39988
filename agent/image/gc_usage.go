package image

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/runtime"
)

// minAge is how long a new image is safe from garbage collection, as in Kubernetes.
const minAge = 2 * time.Minute

// usageTable records when each image was first seen and last used, by manifest digest. It is not persisted.
type usageTable map[string]entry

type entry struct {
	// names are the image's tags and digest references. Its space is freed with the last one.
	names      []string
	seen, used time.Time
}

// refresh adds the images that are present and drops the others. kept lists the names and digests of images
// that count as used without a container.
func (l usageTable) refresh(images []runtime.Image, pods []runtime.Pod, kept []string, now time.Time) {
	inUse := map[string]bool{}
	for _, ref := range kept {
		inUse[ref] = true
	}
	for i := range pods {
		for _, c := range pods[i].Containers {
			inUse[c.ImageRef], inUse[runtime.Image{RepoDigest: c.ImageID}.Digest()] = true, true
		}
	}
	present := map[string][]string{}
	for _, i := range images {
		present[i.Digest()] = append(present[i.Digest()], i.Ref)
	}
	maps.DeleteFunc(l, func(digest string, _ entry) bool { return present[digest] == nil })
	for digest, names := range present {
		e := l[digest]
		for _, name := range names {
			if !slices.Contains(e.names, name) {
				e.seen = now
			}
			if inUse[name] || inUse[digest] {
				e.used = now
			}
		}
		e.names = slices.Sorted(slices.Values(names))
		l[digest] = e
	}
}

// removable returns the digests of the images that were unused in the refresh at now, least recently used
// first. A recently pulled image is kept: its container may be about to start.
func (l usageTable) removable(now time.Time) []string {
	var digests []string
	for digest, e := range l {
		if e.used.Before(now) && now.Sub(e.seen) >= minAge {
			digests = append(digests, digest)
		}
	}
	slices.SortFunc(digests, func(a, b string) int {
		return cmp.Or(l[a].used.Compare(l[b].used), l[a].seen.Compare(l[b].seen), slices.Compare(l[a].names, l[b].names))
	})
	return digests
}
