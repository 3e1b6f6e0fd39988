package component

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/election"
)

var errRan = errors.New("the service ran")

type briefService struct{}

func (briefService) Run(context.Context) error      { return errRan }
func (briefService) Register(grpc.ServiceRegistrar) {}

type onlyServer struct{}

func (onlyServer) Alone() bool { return true }

func TestPortInUseStopsOnlyAStandaloneRole(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	role := Role{Port: taken.Addr().(*net.TCPAddr).Port, make: func(Instance, *sdk.Client) (service, error) { return briefService{}, nil }}
	authority, err := pki.NewCA("c")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := authority.IssuePair(pki.ServerIdentity("s"), nil, pki.CertificateLife)
	if err != nil {
		t.Fatal(err)
	}
	for peers, want := range map[election.Peers]error{nil: ErrNotStarted, onlyServer{}: errRan} {
		i := Instance{Own: pair, Serving: pair, Servers: []string{taken.Addr().String()}, Peers: peers, Logger: slog.New(slog.DiscardHandler)}
		if err := role.Run(t.Context(), i); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
