package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/durable"
)

// suffix of the files.
const suffix = ".json"

// maxSources is how many Secrets are recorded for an image, as in kubelet.
const maxSources = 100

// Records tracks the credentials with which images were pulled, so that a pod without them cannot use another
// pod's private image (KEP-2535). An image without a record was preloaded, and every pod may use it, which is
// kubelet's default.
type Records struct {
	dir     string
	mu      sync.Mutex
	known   map[string]record // by file name
	pulling map[string]int    // pulls in progress, by file name
}

// record is one file.
type record struct {
	Image string `json:"image"`
	// ID of the image that was pulled last.
	ID string `json:"id,omitempty"`
	// Pulling is set while a pull is in progress.
	Pulling bool `json:"pulling,omitempty"`
	// Unsure is set if a failed or interrupted pull left an image. No pod may use it until it is pulled
	// again.
	Unsure bool `json:"unsure,omitempty"`
	// Everyone is set if the image was pulled without credentials, or with the node's.
	Everyone bool `json:"everyone,omitempty"`
	// Secrets with which it was pulled.
	Secrets []Source  `json:"secrets,omitempty"`
	Updated time.Time `json:"updated"`
}

// OpenRecords reads the records in dir, and creates dir if necessary. An empty dir keeps the records in
// memory.
func OpenRecords(dir string) (*Records, error) {
	r := &Records{dir: dir, known: make(map[string]record), pulling: make(map[string]int)}
	if dir == "" {
		return r, nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open image pull records: %w", err)
	}
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), suffix) {
			_ = os.Remove(filepath.Join(dir, f.Name())) // left by a crash
			continue
		}
		content, readErr := os.ReadFile(filepath.Join(dir, f.Name()))
		err = errors.Join(err, readErr)
		var one record
		if json.Unmarshal(content, &one) != nil {
			one = record{Unsure: true}
		}
		one.Pulling, one.Unsure = false, one.Unsure || one.Pulling // cut short by a crash
		r.known[f.Name()] = one
	}
	if err != nil {
		return nil, fmt.Errorf("open image pull records: %w", err)
	}
	return r, nil
}

// allow reports whether a pod with these credentials may use a present image.
func (r *Records) allow(name string, img runtime.Image, credentials []Credential) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	one, ok := r.known[fileOf(name)]
	// Another pod's pull may have moved the tag since the caller looked up the image.
	if byDigest := r.known[fileOf(img.RepoDigest)]; ok && one.ID != img.ID && byDigest.ID == img.ID {
		one = byDigest
	}
	if !ok || one.ID != img.ID {
		return !one.Pulling && !one.Unsure
	}
	return one.Everyone || slices.ContainsFunc(one.Secrets, func(s Source) bool {
		return slices.ContainsFunc(credentials, func(c Credential) bool { return s.matches(c.Secret) })
	})
}

// begin records that a pull is about to start. If it fails, the image must not be pulled.
func (r *Records) begin(image string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.known[fileOf(image)]
	one.Image, one.Pulling = image, true
	if err := r.write(one); err != nil {
		return err
	}
	r.pulling[fileOf(image)]++
	return nil
}

// done records the credential with which an image was pulled; nil for none.
func (r *Records) done(image, id string, with *Credential) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.ended(image)
	one.Unsure = false
	if one.ID != id {
		one.ID, one.Everyone, one.Secrets = id, false, nil
	}
	switch {
	case with == nil || with.Secret == Source{}:
		one.Everyone = true
	case !slices.Contains(one.Secrets, with.Secret):
		one.Secrets = append(one.Secrets, with.Secret)
		one.Secrets = one.Secrets[max(0, len(one.Secrets)-maxSources):]
	}
	return r.write(one)
}

// share records that every pod may use an image, even if it was pulled with credentials before.
func (r *Records) share(image, id string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.write(record{Image: image, ID: id, Everyone: true, Pulling: r.pulling[fileOf(image)] > 0})
}

// failed records that a pull failed, and whether it still left an image.
func (r *Records) failed(image string, left bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.ended(image)
	one.Unsure = one.Unsure || left
	if one.ID == "" && !one.Pulling && !one.Unsure {
		return r.remove(fileOf(image))
	}
	return r.write(one)
}

// ended decrements the image's count of pulls in progress, and returns its record.
func (r *Records) ended(image string) record {
	file := fileOf(image)
	one := r.known[file]
	r.pulling[file]--
	if r.pulling[file] <= 0 {
		delete(r.pulling, file)
		one.Pulling = false
	}
	return one
}

// prune removes the records of absent images, except those pulled after since, when present was listed.
func (r *Records) prune(present []string, since time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	files := make(map[string]bool, len(present))
	for _, image := range present {
		files[fileOf(image)] = true
	}
	var errs []error
	for file, one := range r.known {
		if r.pulling[file] == 0 && one.Updated.Before(since) && !files[file] {
			errs = append(errs, r.remove(file))
		}
	}
	return errors.Join(errs...)
}

// fileOf returns the file name of an image's record. Image names are not valid file names.
func fileOf(image string) string { return hash(image) + suffix }

func (r *Records) write(one record) error {
	one.Updated = time.Now()
	if r.dir != "" {
		content, err := json.Marshal(one)
		if err != nil {
			return err
		}
		if err := durable.ReplaceFile(filepath.Join(r.dir, fileOf(one.Image)), content, 0o600); err != nil {
			return fmt.Errorf("record the pull of %s: %w", one.Image, err)
		}
	}
	r.known[fileOf(one.Image)] = one
	return nil
}

func (r *Records) remove(file string) error {
	delete(r.known, file)
	if r.dir == "" {
		return nil
	}
	if err := os.Remove(filepath.Join(r.dir, file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove image pull record: %w", err)
	}
	return nil
}
