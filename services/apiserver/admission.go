package apiserver

import (
	"context"
	"net"
	"strconv"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/admission/policy"
	"github.com/musterhq/muster/services/apiserver/internal/admission/webhook"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
)

// hooks returns the user-defined admission plugins, in order: policies, then webhooks.
func (s *Server) hooks(fields *fieldmanager.Tracker) ([]admission.Hook, error) {
	permissions := auth.Permissions{Authorizer: s.authorizer}
	policies, err := policy.New(policy.Config{Permissions: permissions, Fields: fields})
	if err != nil {
		return nil, err
	}
	webhooks, err := webhook.New(webhook.Config{Services: services{s}, Permissions: permissions, Logger: s.config.Logger})
	if err != nil {
		return nil, err
	}
	selection := s.config.TestCluster.Plugins
	return []admission.Hook{
		selection.Hook(policies, "MutatingAdmissionPolicy", "ValidatingAdmissionPolicy"),
		selection.Hook(webhooks, "MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"),
	}, nil
}

// services implements webhookclient.Services.
type services struct{ *Server }

// Dial implements webhookclient.Services.
func (s services) Dial(ctx context.Context, namespace, service string, port int32) (net.Conn, error) {
	found, err := s.backends.Resolve(ctx, namespace, service, port)
	if err != nil {
		return nil, err
	}
	return found.Dial(ctx, "tcp", found.Host)
}

// Mark implements webhookclient.Services.
func (s services) Mark(namespace string) any {
	return s.replica.Store().View().Mark("endpointslices."+discoveryv1.GroupName, namespace)
}

// Ready implements webhookclient.Services.
func (s services) Ready(ctx context.Context, namespace, service string, port int32) string {
	all, err := s.backends.Ready(ctx, namespace, service, strconv.Itoa(int(port)))
	if err != nil {
		return "" // Dial will fail too.
	}
	var hosts []string
	for _, e := range all {
		hosts = append(hosts, e.Host)
	}
	return strings.Join(hosts, " ")
}
