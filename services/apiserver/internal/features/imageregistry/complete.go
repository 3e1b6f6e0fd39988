package imageregistry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
)

const (
	// replicatePath makes the servers fetch the images that they lack. `muster machine remove` requests that before it
	// removes a server.
	replicatePath = "/_replicate"
	// maxPeerError limits another server's error, in bytes.
	maxPeerError = 1 << 10
)

// errOldPeer means that another server lacks replicatePath.
var errOldPeer = errors.New("another server's version cannot replicate on request")

// serveReplicate responds when this server, and every other server that responds, has all images.
func (r *Registry) serveReplicate(w http.ResponseWriter, req *http.Request, _ target) error {
	user, _ := access.UserFrom(req.Context())
	if role := user.Role(); role != accessv1.Role_ROLE_ADMIN && role != accessv1.Role_ROLE_SERVER {
		return newError(http.StatusForbidden, "DENIED", "only an administrator may request replication")
	}
	var others []string
	if peersAllowed(req.Context()) {
		others = r.blobs.peers.list()
	}
	// The header of another server's request forbids passing the request on, but not fetching.
	ctx := context.WithValue(req.Context(), localKey{}, nil)
	failures := make([]error, len(others))
	var asking sync.WaitGroup
	for i, address := range others {
		asking.Go(func() { failures[i] = r.blobs.peers.replicate(ctx, address) })
	}
	err := r.FetchMissing(ctx)
	asking.Wait()
	isOld := false
	for _, failure := range failures {
		if errors.Is(failure, errOldPeer) {
			isOld = true
		} else {
			err = errors.Join(err, failure)
		}
	}
	switch {
	case err != nil:
		return newError(http.StatusConflict, "UNKNOWN", "a server lacks an image: %v", err)
	case isOld:
		return newError(http.StatusNotFound, "UNSUPPORTED", "%v", errOldPeer)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// replicate waits until another server has all images. It skips a server that is down, which catches up when it starts.
func (p *peers) replicate(ctx context.Context, address string) error {
	if !p.responds(ctx, address) {
		return nil
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+address+"/v2"+replicatePath, nil)
	if err != nil {
		return err
	}
	req.Header.Set(localHeader, "1")
	response, err := p.uploads.Do(req)
	if err != nil {
		return fmt.Errorf("server %s: %w", address, err)
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusNotFound:
		return errOldPeer
	}
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxPeerError)) // The status is the failure.
	return fmt.Errorf("server %s: %s", address, text)
}

func (p *peers) responds(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*shortTimeout)
	defer cancel()
	response, err := p.do(ctx, http.MethodGet, address, "/v2/")
	if err == nil {
		_ = response.Body.Close()
	}
	return err == nil
}
