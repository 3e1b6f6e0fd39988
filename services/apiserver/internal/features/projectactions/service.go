// Package projectactions implements ProjectService. It admits each request, and hands it to a worker that acts as the
// caller. The server itself parses no Compose file and no URL.
package projectactions

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	projectv1 "github.com/musterhq/muster/proto/muster/project/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	maxJobs, maxJobsOfUser = 8, 4
	// keepaliveInterval is below the idle timeouts of proxies.
	keepaliveInterval = 15 * time.Second
)

// Job is a valid request, with access to this server as the caller.
type Job struct {
	Task *projectv1.Task
	// ReadOnly is true for a preview.
	ReadOnly   bool
	GRPC, REST netip.AddrPort
	CA         []byte
	// Token is valid until the Worker returns.
	Token string
}

// Worker runs a job until it is done or ctx ends. send blocks while the client does not read.
type Worker func(ctx context.Context, job Job, send func(*projectv1.TaskOutput)) error

// Config is what New needs. Only Worker may be nil.
type Config struct {
	Worker        Worker
	GRPC, REST    netip.AddrPort
	KeyPair       *pki.KeyPair
	Store         *state.Store
	Authenticator *auth.Authenticator
	Authorizer    *auth.Authorizer
	Tokens        *auth.Tokens
	Audit         func(context.Context, audit.Call) func(error)
}

// Service implements ProjectService.
type Service struct {
	projectv1.UnimplementedProjectServiceServer
	config Config
	// life is the context of the jobs, which outlast their clients.
	life    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	// users has the caller of each running job.
	users []string
}

// New returns a Service.
func New(config Config) *Service {
	s := &Service{config: config}
	s.life, s.stop = context.WithCancel(context.Background())
	return s
}

// Run stops the jobs when ctx ends.
func (s *Service) Run(ctx context.Context) error {
	<-ctx.Done()
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.running.Wait()
	return nil
}

// serve records neither the request nor the text of its error, because both can have passwords.
func (s *Service) serve(ctx context.Context, c call) error {
	done := s.config.Audit(ctx, audit.Call{Verb: "post", Path: c.method, URI: c.method})
	err := rpc.Refused(s.admitAndRun(ctx, c))
	done(status.Error(status.Code(err), "the request failed"))
	return err
}

func (s *Service) admitAndRun(ctx context.Context, c call) error {
	user, _ := access.UserFrom(ctx)
	if err := c.validate(); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.authorize(user, c); err != nil {
		return err
	}
	if s.config.Worker == nil {
		return status.Error(codes.FailedPrecondition, "this server cannot run projects: use the muster CLI")
	}
	if err := s.acquire(user.Name); err != nil {
		return err
	}
	defer s.release(user.Name)
	life, done := s.config.Tokens.While(s.life, user)
	defer done()
	err := s.run(life, ctx, user, c)
	if err != nil && life.Err() != nil {
		return status.Error(codes.Unavailable, "interrupted, because the server is stopping or your login has ended: repeat the request to continue")
	}
	return err
}

// run returns when the worker has ended, which can be long after the client has gone.
func (s *Service) run(life, client context.Context, user access.User, c call) (err error) {
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(life)
	defer cancel()
	token, end := s.config.Authenticator.Delegate(user)
	defer end()
	job := Job{Task: c.task, ReadOnly: c.readOnly, GRPC: s.config.GRPC, REST: s.config.REST, CA: s.config.KeyPair.CAPEM(), Token: token}
	outputs := make(chan *projectv1.TaskOutput)
	group.Go(func() {
		defer close(outputs)
		err = s.config.Worker(ctx, job, func(output *projectv1.TaskOutput) { outputs <- output })
	})
	group.Go(func() {
		wait.For(ctx, client.Done(), wait.Forever)
		wait.For(ctx, ctx.Done(), c.lingers())
		cancel()
	})
	forward(outputs, c.send)
	return err
}

// forward sends the outputs until that fails, and discards the remaining outputs.
func forward(outputs <-chan *projectv1.TaskOutput, send func(*projectv1.TaskOutput) error) {
	keepalive := time.NewTicker(keepaliveInterval)
	defer keepalive.Stop()
	var err error
	for {
		output := &projectv1.TaskOutput{Event: &projectv1.Event{}}
		select {
		case output = <-outputs:
		case <-keepalive.C:
		}
		if output == nil {
			return
		}
		if err == nil {
			err = send(output)
		}
	}
}
