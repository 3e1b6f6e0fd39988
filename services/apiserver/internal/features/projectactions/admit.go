package projectactions

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

const (
	// maxRequest keeps the stored input below the limit of a Secret.
	maxRequest = 512 << 10
	// handoverTime is enough to give a request to a Git source's runner.
	handoverTime = time.Minute
)

// call is a request of any method.
type call struct {
	method string
	task   *projectv1.Task
	// invalid is a mistake in the method's own fields.
	invalid error
	// The caller needs at least this permission. The namespace is empty if only the Compose file has it.
	verb, resource, namespace string
	readOnly                  bool
	// byRunner is true if a Git source's runner does the work, and the job only waits.
	byRunner bool
	send     func(*projectv1.TaskOutput) error
}

// lingers returns how long the job continues without its client.
func (c call) lingers() time.Duration {
	switch {
	case c.readOnly:
		return 0
	case c.byRunner:
		return handoverTime
	}
	return wait.Forever
}

func (c call) validate() error {
	if proto.Size(c.task) > maxRequest {
		return fmt.Errorf("the request is larger than %d KiB: keep large files in Git, or use the muster CLI", maxRequest>>10)
	}
	return errors.Join(c.invalid, validateNamespace(c.namespace))
}

func validateNamespace(name string) error {
	if name != "" && len(validation.IsDNS1123Label(name)) > 0 {
		return errors.New("the namespace, which defaults to the name, must have at most 63 lowercase letters, digits and inner hyphens")
	}
	return nil
}

// authorize keeps a user who can change nothing from occupying workers. Each API call of the worker is authorized too.
func (s *Service) authorize(user access.User, c call) error {
	request := auth.Request{User: user, Verb: c.verb, Resource: schema.ParseGroupResource(c.resource), Namespace: c.namespace}
	err := s.config.Authorizer.Authorize(request)
	if err == nil || c.namespace != "" {
		return err
	}
	for namespace := range s.config.Store.View().List("namespaces", "") {
		request.Namespace = namespace.Key.Name
		if allowed, _ := s.config.Authorizer.Decide(request); allowed {
			return nil
		}
	}
	return err
}

func (s *Service) acquire(user string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := 0
	for _, other := range s.users {
		if other == user {
			own++
		}
	}
	switch {
	case s.life.Err() != nil:
		return status.Error(codes.Unavailable, "the server is stopping")
	case own >= maxJobsOfUser, len(s.users) >= maxJobs:
		message := fmt.Sprintf("this server is running %d actions on projects, %d of them yours: try again when one has finished", len(s.users), own)
		return apierrors.NewTooManyRequests(message, 1)
	}
	s.users = append(s.users, user)
	s.running.Add(1)
	return nil
}

func (s *Service) release(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.users, user)
	s.users = slices.Delete(s.users, i, i+1)
	s.running.Done()
}
