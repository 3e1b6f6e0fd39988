package node_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/runtime"
)

// images are those of a runtime.
type images struct {
	mu  sync.Mutex
	all []runtime.Image
}

func (s *images) set(all ...runtime.Image) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = all
}

func (s *images) Images(context.Context) ([]runtime.Image, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all), nil
}

func TestImagesAreReported(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.images.set(runtime.Image{Ref: "a:1", RepoDigest: "a@1", Size: 1}, runtime.Image{Ref: "b:latest", RepoDigest: "b@1", Size: 2},
			runtime.Image{Ref: "b:1", RepoDigest: "b@1", Size: 2},
			runtime.Image{RepoDigest: "muster.internal/shop/files/private@1", Size: 3}, runtime.Image{RepoDigest: "muster.internal/shop/web@1", Size: 4})
		r.register()
		r.run()
		time.Sleep(90 * time.Second)
		first := r.node()
		if got, want := fmt.Sprint(first.Status.Images), "[{[b@1 b:1 b:latest] 2} {[a@1 a:1] 1}]"; got != want {
			r.Errorf("%s, want %s", got, want)
		}
		time.Sleep(time.Hour)
		if r.node().ResourceVersion != first.ResourceVersion {
			r.Error("the Node was written although nothing changed")
		}
		r.images.set()
		time.Sleep(time.Minute)
		if got := r.node().Status.Images; len(got) > 0 {
			r.Errorf("removed images are still listed: %v", got)
		}
	})
}
