package transfer

import (
	"context"

	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

// Exchange calls NodeTransferService.Exchange for the volumes of two PVCs on one node, and returns the node's status code
// unchanged. It checks no permission.
func (s *Service) Exchange(ctx context.Context, target, staged *claim, restore, directory string) (string, error) {
	from, err := s.locate(ctx, staged)
	if err != nil {
		return "", err
	}
	var response *transferv1.ExchangeResponse
	err = s.onNode(ctx, target, func(agent transferv1.NodeTransferServiceClient, at location) (err error) {
		response, err = agent.Exchange(ctx, &transferv1.ExchangeRequest{Volume: at.volume, Staged: from.volume, Restore: restore, Directory: directory})
		return err
	})
	return response.GetDirectory(), err
}
