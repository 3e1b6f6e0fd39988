package imageregistry

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
	"uuid"

	"github.com/opencontainers/go-digest"
)

const (
	// maxUploads is how many uploads may be unfinished at a time.
	maxUploads = 1000
	// uploadIdle is how long an unfinished upload waits for its next chunk.
	uploadIdle = time.Hour
)

// uploads are this server's unfinished uploads. They do not survive a restart.
type uploads struct {
	store store
	mu    sync.Mutex
	open  map[string]*upload
}

type upload struct {
	id, name string
	mu       sync.Mutex // held by the request that writes
	draft    *draft
	ended    bool
	used     time.Time
	expire   *time.Timer
}

func newUploads(s store) *uploads { return &uploads{store: s, open: make(map[string]*upload)} }

// begin starts an upload to a repository.
func (u *uploads) begin(name string) (*upload, error) {
	d, err := u.store.newDraft()
	if err != nil {
		return nil, err
	}
	up := &upload{id: uuid.New().String(), name: name, draft: d, used: time.Now()}
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.open) >= maxUploads {
		d.discard()
		return nil, newError(http.StatusTooManyRequests, "TOOMANYREQUESTS", "%d uploads are unfinished: finish or cancel some", maxUploads)
	}
	u.open[up.id] = up
	up.expire = time.AfterFunc(uploadIdle, func() {
		up.mu.Lock()
		defer up.mu.Unlock()
		if !up.ended && time.Since(up.used) >= uploadIdle { // otherwise it was just used
			u.end(up)
		}
	})
	return up, nil
}

// has reports whether this server has an unfinished upload with the ID.
func (u *uploads) has(id string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.open[id] != nil
}

// use returns an upload, locked until release is called.
func (u *uploads) use(name, id string) (up *upload, release func(), err error) {
	u.mu.Lock()
	up = u.open[id]
	u.mu.Unlock()
	if up != nil && up.name == name {
		up.mu.Lock()
		if !up.ended {
			up.expire.Stop()
			return up, func() {
				if !up.ended {
					up.used = time.Now()
					up.expire.Reset(uploadIdle)
				}
				up.mu.Unlock()
			}, nil
		}
		up.mu.Unlock()
	}
	return nil, nil, newError(http.StatusNotFound, "BLOB_UPLOAD_UNKNOWN", "upload not found: start a new one")
}

// end removes a locked upload, and deletes its draft unless it was stored.
func (u *uploads) end(up *upload) {
	up.ended = true
	up.expire.Stop()
	up.draft.discard()
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.open, up.id)
}

// append adds a request's body, which must start where the previous chunk ended.
func (u *uploads) append(up *upload, req *http.Request) error {
	if text := req.Header.Get("Content-Range"); text != "" {
		first, last, err := parseRange(text)
		if err != nil {
			return err
		}
		if first != up.draft.size {
			return newError(http.StatusRequestedRangeNotSatisfiable, "BLOB_UPLOAD_INVALID", "the next byte is %d, not %d", up.draft.size, first)
		}
		if req.ContentLength >= 0 && req.ContentLength != last-first+1 {
			return newError(http.StatusBadRequest, "SIZE_INVALID", "range %s does not match the content length of %d bytes", text, req.ContentLength)
		}
	}
	if req.ContentLength > u.store.limit-up.draft.size {
		u.end(up)
		return tooLarge(u.store.limit)
	}
	err := u.store.admit(req.ContentLength)
	if err == nil {
		err = up.draft.append(req.Body)
	}
	if err != nil && !errors.Is(err, errSender) {
		u.end(up)
	}
	return err
}

func parseRange(text string) (first, last int64, err error) {
	from, to, _ := strings.Cut(strings.TrimPrefix(text, "bytes "), "-")
	to, _, _ = strings.Cut(to, "/")
	first, errFirst := strconv.ParseInt(from, 10, 64)
	last, errLast := strconv.ParseInt(to, 10, 64)
	if errFirst != nil || errLast != nil || first < 0 || last < first {
		return 0, 0, newError(http.StatusRequestedRangeNotSatisfiable, "BLOB_UPLOAD_INVALID", "Content-Range %q is not FIRST-LAST", text)
	}
	return first, last, nil
}

// finish stores what was uploaded as a blob.
func (u *uploads) finish(up *upload, want digest.Digest) error {
	defer u.end(up)
	if err := up.draft.verify(want); err != nil {
		return err
	}
	return up.draft.keep(blobsDir, want)
}

// describe sends the upload's location and progress.
func (up *upload) describe(w http.ResponseWriter, status int) {
	w.Header().Set("Location", "/v2/"+up.name+"/blobs/uploads/"+up.id)
	w.Header().Set("Docker-Upload-Uuid", up.id)
	w.Header().Set("Range", fmt.Sprintf("0-%d", max(0, up.draft.size-1)))
	w.WriteHeader(status)
}

// serveBegin handles a POST, which mounts a blob, uploads a whole one, or starts an upload.
func (r *Registry) serveBegin(w http.ResponseWriter, req *http.Request, to target) error {
	query := req.URL.Query()
	// If the mount fails for any reason, the client uploads the blob.
	if d, err := digest.Parse(query.Get("mount")); err == nil {
		// A blob is mounted if the repository may have it, so the source does not matter.
		if err := r.leases.obtain(to.name, d, func() error { return r.findBlob(req, to.name, d) }); err == nil {
			return created(w, to.name, blobsDir, d)
		} else if !errors.Is(err, errNotFound) {
			return err
		}
	}
	if whole := query.Get("digest"); whole != "" {
		return r.serveWhole(w, req, to, whole)
	}
	up, err := r.uploads.begin(to.name)
	if err != nil {
		return err
	}
	up.describe(w, http.StatusAccepted)
	return nil
}

// serveWhole stores a blob from the request body.
func (r *Registry) serveWhole(w http.ResponseWriter, req *http.Request, to target, text string) error {
	want, err := parseDigest(text)
	if err != nil {
		return err
	}
	if req.ContentLength > r.store.limit {
		return tooLarge(r.store.limit)
	}
	store := r.storeFor(to.name)
	if err := store.admit(req.ContentLength); err != nil {
		return err
	}
	if err := r.leases.obtain(to.name, want, func() error { return store.take(req.Body, want) }); err != nil {
		return err
	}
	return created(w, to.name, blobsDir, want)
}

func (r *Registry) serveProgress(w http.ResponseWriter, _ *http.Request, to target) error {
	up, release, err := r.uploads.use(to.name, to.reference)
	if err != nil {
		return err
	}
	defer release()
	up.describe(w, http.StatusNoContent)
	return nil
}

func (r *Registry) servePart(w http.ResponseWriter, req *http.Request, to target) error {
	up, release, err := r.uploads.use(to.name, to.reference)
	if err != nil {
		return err
	}
	defer release()
	if err := r.uploads.append(up, req); err != nil {
		if !up.ended {
			w.Header().Set("Location", "/v2/"+up.name+"/blobs/uploads/"+up.id)
			w.Header().Set("Range", fmt.Sprintf("0-%d", max(0, up.draft.size-1)))
		}
		return err
	}
	up.describe(w, http.StatusAccepted)
	return nil
}

func (r *Registry) serveFinish(w http.ResponseWriter, req *http.Request, to target) error {
	up, release, err := r.uploads.use(to.name, to.reference)
	if err != nil {
		return err
	}
	defer release()
	want, err := parseDigest(req.URL.Query().Get("digest"))
	if err != nil {
		return err
	}
	if err := r.uploads.append(up, req); err != nil {
		return err
	}
	if err := r.leases.obtain(to.name, want, func() error { return r.uploads.finish(up, want) }); err != nil {
		return err
	}
	return created(w, to.name, blobsDir, want)
}

func (r *Registry) serveCancel(w http.ResponseWriter, _ *http.Request, to target) error {
	up, release, err := r.uploads.use(to.name, to.reference)
	if err != nil {
		return err
	}
	defer release()
	r.uploads.end(up)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// created responds with 201 and the content's location.
func created(w http.ResponseWriter, name, kind string, d digest.Digest) error {
	w.Header().Set("Location", "/v2/"+name+"/"+kind+"/"+d.String())
	w.Header().Set("Docker-Content-Digest", d.String())
	w.WriteHeader(http.StatusCreated)
	return nil
}
