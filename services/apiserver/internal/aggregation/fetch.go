package aggregation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/transport"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

const (
	// requestTimeout bounds discovery requests, including proxied ones.
	requestTimeout = 5 * time.Second
	// documentLimit bounds the documents that a server returns.
	documentLimit = 16 << 20 // bytes
)

// aggregatorUser is the user that fetches discovery and OpenAPI documents, as in Kubernetes.
var aggregatorUser = access.User{Name: "system:kube-aggregator", Groups: []string{pki.GroupAdmins, access.Authenticated}}

// fetchDiscovery fetches the version's resources. It returns an error only if the request fails, and ignores
// a body that cannot be decoded.
func (s *server) fetchDiscovery(ctx context.Context) error {
	got, err := s.get(ctx, requestTimeout, s.path(), nil)
	if err != nil {
		return err
	}
	var list metav1.APIResourceList
	if err := json.Unmarshal(got.body, &list); err == nil {
		resources := Discovered(list.APIResources)
		s.resources.Store(&resources)
	}
	return nil
}

// fetched is the result of get.
type fetched struct {
	code   int
	header http.Header
	body   []byte
}

// errStatus is a response with an unsuccessful status code.
type errStatus int

func (e errStatus) Error() string { return fmt.Sprintf("bad status: %d", int(e)) }

// get fetches a JSON document. It does not follow redirects.
func (s *server) get(ctx context.Context, timeout time.Duration, path string, header http.Header) (fetched, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+s.host()+path, nil)
	if err != nil {
		return fetched{}, err
	}
	maps.Copy(request.Header, header)
	request.Header.Set("Accept", "application/json")
	transport.SetAuthProxyHeaders(request, aggregatorUser.Name, aggregatorUser.UID, aggregatorUser.Groups, aggregatorUser.Extra)
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return fetched{}, webhookclient.WithHint(err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode < 200 || (response.StatusCode >= 300 && response.StatusCode != http.StatusNotModified) {
		return fetched{}, errStatus(response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, documentLimit+1))
	if err != nil {
		return fetched{}, err
	}
	if len(body) > documentLimit {
		return fetched{}, errors.New("the response is too large")
	}
	return fetched{response.StatusCode, response.Header, body}, nil
}
