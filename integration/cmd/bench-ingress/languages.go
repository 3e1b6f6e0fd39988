package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/sdk"
)

// language is a way to ask for routes.
type language struct {
	name string
	// prepare makes what routes need, if they need anything.
	prepare func(ctx context.Context, muster, kubeconfig string, client *sdk.Client) error
	// route leads the host NAME.test to a Service.
	route func(name, service string) sdk.AnyObject
}

var languages = []language{
	{name: "ingress", route: newIngress},
	{name: "httproute", route: newHTTPRoute, prepare: createGateway},
}

func newIngress(name, service string) sdk.AnyObject {
	path := networkingv1.HTTPIngressPath{Path: "/", PathType: ptr.To(networkingv1.PathTypePrefix)}
	path.Backend.Service = &networkingv1.IngressServiceBackend{Name: service, Port: networkingv1.ServiceBackendPort{Number: 80}}
	rule := networkingv1.IngressRule{Host: name + ".test",
		HTTP: &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{path}}}
	return &networkingv1.Ingress{ObjectMeta: meta(name), Spec: networkingv1.IngressSpec{Rules: []networkingv1.IngressRule{rule}}}
}

const gateway = "site"

func createGateway(ctx context.Context, muster, kubeconfig string, client *sdk.Client) error {
	install := exec.CommandContext(ctx, muster, "ingress", "gateway-api")
	install.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
	if out, err := install.CombinedOutput(); err != nil {
		return fmt.Errorf("install Gateway API: %w: %s", err, out)
	}
	scheme := runtime.NewScheme()
	if err := gatewayv1.Install(scheme); err != nil {
		return err
	}
	sdk.RegisterTypes(scheme)
	return create(ctx, client, &gatewayv1.Gateway{ObjectMeta: meta(gateway), Spec: gatewayv1.GatewaySpec{
		GatewayClassName: "muster",
		Listeners:        []gatewayv1.Listener{{Name: "http", Port: 80, Protocol: gatewayv1.HTTPProtocolType}},
	}})
}

func newHTTPRoute(name, service string) sdk.AnyObject {
	var backend gatewayv1.HTTPBackendRef
	backend.Name, backend.Port = gatewayv1.ObjectName(service), ptr.To[gatewayv1.PortNumber](80)
	route := &gatewayv1.HTTPRoute{ObjectMeta: meta(name)}
	route.Spec.ParentRefs = []gatewayv1.ParentReference{{Name: gateway}}
	route.Spec.Hostnames = []gatewayv1.Hostname{gatewayv1.Hostname(name + ".test")}
	route.Spec.Rules = []gatewayv1.HTTPRouteRule{{BackendRefs: []gatewayv1.HTTPBackendRef{backend}}}
	return route
}
