package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/text/printable"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	"github.com/musterhq/muster/sdk"
)

// quorumAttempts is enough to get past the minority of five servers.
const quorumAttempts = 3

// alertsFlags are the flags of all commands that call AlertService.
type alertsFlags struct{ access accessFlags }

func (f *alertsFlags) add(c *cobra.Command) {
	f.access.Add(c)
}

// call connects and runs do against AlertService.
func (f *alertsFlags) call(
	c *cobra.Command, operation string, timeout time.Duration, do func(context.Context, alertsv1.AlertServiceClient) error,
) error {
	client, err := f.connect(c.Context(), operation)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), timeout)
	defer cancel()
	err = do(ctx, alertsv1.NewAlertServiceClient(client.Conn()))
	if err != nil {
		return errors.New(printable.Escape(grpccall.Wrap(operation, err).Error()))
	}
	return nil
}

// connect prefers a server with a quorum. A client leaves any other server in the middle of a call, although that
// server can list the alerts and test the receivers. If no server has a quorum, the returned client therefore stays.
func (f *alertsFlags) connect(ctx context.Context, operation string) (*sdk.Client, error) {
	access, client, err := f.access.Connect()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	found, err := seekQuorum(ctx, alertsv1.NewAlertServiceClient(client.Conn()))
	if found {
		return client, nil
	}
	_ = client.Close() // No call is pending.
	if err != nil {
		return nil, errors.New(printable.Escape(grpccall.Wrap(operation, err).Error()))
	}
	f.access.KeepServer = true
	client, err = f.access.DialTo(access)
	return client, err
}

// seekQuorum lets a client fail over until a server completes a call, even with a denial. It returns an error if no
// server can be reached.
func seekQuorum(ctx context.Context, service alertsv1.AlertServiceClient) (found bool, err error) {
	for attempt := range quorumAttempts {
		_, err := service.List(ctx, &alertsv1.ListRequest{Namespace: "default"})
		switch code := status.Code(err); {
		case code == codes.DeadlineExceeded && attempt == 0:
			return false, err
		case code != codes.Unavailable && code != codes.DeadlineExceeded:
			return true, nil
		}
	}
	return false, nil
}
