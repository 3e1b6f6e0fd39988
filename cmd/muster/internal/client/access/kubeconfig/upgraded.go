package kubeconfig

import (
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/sdk"
)

// CallUpgraded makes a call that older servers do not implement, retrying on each other server until one
// does. Otherwise revoking a leaked token during an upgrade would succeed only by chance.
func (a Access) CallUpgraded(client *sdk.Client, call func(*sdk.Client) error) error {
	if err := call(client); status.Code(err) != codes.Unimplemented {
		return err
	}
	old := client.Server()
	at := slices.Index(a.GRPC, old)
	if at < 0 || len(a.GRPC) == 1 {
		return fmt.Errorf("server %s runs a version that does not support this operation: upgrade it first", old)
	}
	a.GRPC = slices.Delete(slices.Clone(a.GRPC), at, at+1)
	config := a.Client()
	config.Servers = a.GRPC
	next, err := sdk.Dial(config)
	if err != nil {
		return err
	}
	defer next.Close()
	return a.CallUpgraded(next, call)
}
