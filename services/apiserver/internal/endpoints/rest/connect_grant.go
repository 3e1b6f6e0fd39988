package rest

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/agentexec"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// grant decides what the agent may do for the request in the command of an exec. It returns nil for an ordinary command.
func (c *connector) grant(ctx context.Context, t objects.Target, pod *corev1.Pod, container string, command []string) (*agentv1.ExecGrant, error) {
	if !agentexec.IsRequest(command) {
		return nil, nil
	}
	request, err := agentexec.Decode(command)
	if err != nil {
		return nil, apierrors.NewBadRequest(fmt.Sprintf("invalid command for %s: %v", agentexec.Program, err))
	}
	if request.User == "" && request.Files == nil {
		return &agentv1.ExecGrant{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	granted, err := c.objects.GrantUsers(ctx, t, pod, container)
	return &agentv1.ExecGrant{OtherUsers: granted.OtherUsers, Root: granted.Root, Denial: granted.Denial}, err
}
