// Package history implements `muster history`, `muster events` and `muster undo`.
package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/text/printable"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	"github.com/musterhq/muster/sdk"
)

// callTimeout exceeds the server's own limit for a call.
const callTimeout = 70 * time.Second

// Client reads a cluster's history.
type Client struct {
	Access kubeconfig.Access
	SDK    *sdk.Client
	// Warnings receives what is not part of the result.
	Warnings io.Writer
}

// call runs one RPC. An error keeps its gRPC code.
func (c Client) call(ctx context.Context, operation string, do func(context.Context, grpc.ClientConnInterface) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := do(ctx, c.SDK.Conn())
	if err == nil {
		return nil
	}
	message := printable.Escape(grpccall.Wrap(operation, err).Error())
	if status.Code(err) == codes.PermissionDenied && strings.Contains(message, "muster.io") {
		message += "\nThe history needs its own permission: the verb list, or delete to forget, on the resource history in the API group muster.io"
	}
	return callError{message, status.Code(err)}
}

type callError struct {
	message string
	code    codes.Code
}

func (e callError) Error() string { return e.message }

// Forbidden reports whether the server denied a call.
func Forbidden(err error) bool {
	var failed callError
	return errors.As(err, &failed) && failed.code == codes.PermissionDenied
}

// Object names an object, or a kind if Name is empty. Neither needs to exist.
type Object struct {
	// Resource is "plural" or "plural.group".
	Resource string
	// Kind is empty if the cluster no longer serves the resource.
	Kind       string
	Name       string
	Namespaced bool
}

// shortNames are kubectl's abbreviations, which the gRPC API does not list.
var shortNames = map[string]string{
	"cj": "cronjobs", "cm": "configmaps", "crd": "customresourcedefinitions", "crds": "customresourcedefinitions", "deploy": "deployments",
	"ds": "daemonsets", "hpa": "horizontalpodautoscalers", "ing": "ingresses", "limits": "limitranges", "netpol": "networkpolicies",
	"no": "nodes", "ns": "namespaces", "pc": "priorityclasses", "pdb": "poddisruptionbudgets", "po": "pods", "pv": "persistentvolumes",
	"pvc": "persistentvolumeclaims", "quota": "resourcequotas", "rc": "replicationcontrollers", "rs": "replicasets",
	"sa": "serviceaccounts", "sc": "storageclasses", "sts": "statefulsets", "svc": "services",
}

// ErrUnknownKind means that the cluster serves no kind with a name.
var ErrUnknownKind = errors.New("unknown kind")

// Resolve parses arguments of the form KIND or KIND/NAME.
func (c Client) Resolve(ctx context.Context, arguments ...string) (objects []Object, err error) {
	if len(arguments) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	kinds, err := c.SDK.Kinds(ctx)
	if err != nil {
		return nil, err
	}
	// As in kubectl, built-in kinds win over custom resources of the same name.
	slices.SortFunc(kinds, func(a, b sdk.Kind) int {
		return cmp.Or(cmp.Compare(strings.Count(a.Group, "."), strings.Count(b.Group, ".")), cmp.Compare(a.Group, b.Group))
	})
	for _, argument := range arguments {
		word, name, _ := strings.Cut(argument, "/")
		word = strings.ToLower(word)
		resource, group, qualified := strings.Cut(word, ".")
		resource = cmp.Or(shortNames[resource], resource)
		at := slices.IndexFunc(kinds, func(k sdk.Kind) bool {
			return (k.Resource == resource || strings.EqualFold(k.Kind, resource)) && (!qualified || k.Group == group)
		})
		if at < 0 && !qualified {
			crd := c.crdWithShortName(ctx, word)
			at = slices.IndexFunc(kinds, func(k sdk.Kind) bool { return k.Resource+"."+k.Group == crd })
		}
		switch {
		case at >= 0:
			k := kinds[at]
			objects = append(objects, Object{strings.TrimSuffix(k.Resource+"."+k.Group, "."), k.Kind, name, k.Namespaced})
		case qualified:
			objects = append(objects, Object{Resource: word, Name: name, Namespaced: true})
		default:
			return nil, fmt.Errorf("%w %q: use KIND/NAME, such as deploy/web, or PLURAL.GROUP/NAME for a deleted CRD", ErrUnknownKind, word)
		}
	}
	return objects, nil
}

// crdWithShortName returns the name of a CRD, or "" if there is none that the user may list.
func (c Client) crdWithShortName(ctx context.Context, short string) string {
	for crd, err := range sdk.All[*apiextensionsv1.CustomResourceDefinition](ctx, c.SDK, sdk.ListOptions{}) {
		if err == nil && slices.Contains(crd.Spec.Names.ShortNames, short) {
			return crd.Name
		}
	}
	return ""
}

// Scope returns the namespace whose history has the object, given the namespace that the user selected.
func (o Object) Scope(namespace string) string {
	switch {
	case o.Resource == "namespaces":
		return o.Name
	case o.Resource != "" && !o.Namespaced:
		return ""
	}
	return namespace
}

// Unrecorded reports whether the history that the user may read is known to have no change of an object.
func (c Client) Unrecorded(ctx context.Context, namespace string, o Object) bool {
	c.Warnings = io.Discard
	found, err := c.Changes(ctx, &historyv1.ListChangesRequest{Namespace: namespace, Resource: o.Resource, Name: o.Name, IncludeControllers: true}, 1)
	return err == nil && len(found.Changes) == 0
}

// Forget erases an object's past, and returns the servers that have not confirmed it.
func (c Client) Forget(ctx context.Context, namespace string, o Object) (pending []string, err error) {
	if !o.Namespaced {
		namespace = ""
	}
	err = c.call(ctx, "erase the history", func(ctx context.Context, conn grpc.ClientConnInterface) error {
		response, err := historyv1.NewHistoryServiceClient(conn).Forget(ctx, &historyv1.ForgetRequest{Namespace: namespace, Resource: o.Resource, Name: o.Name})
		pending = response.GetPendingServers()
		return err
	})
	return pending, err
}

var gapReasons = map[historyv1.GapReason]string{
	historyv1.GapReason_GAP_REASON_NOT_RECORDED: "the server did not record that period",
	historyv1.GapReason_GAP_REASON_EVICTED:      "they were deleted early to free disk space",
	historyv1.GapReason_GAP_REASON_CATCHING_UP:  "the server is still copying them from another server",
}

// describeGaps adds the gaps that matter to a list without duplicates.
func describeGaps(to []string, gaps []*historyv1.Gap, withControllers bool) []string {
	for _, g := range gaps {
		period := "before " + localTime(g.GetUntil())
		if g.GetSince() != nil {
			period = "from " + localTime(g.GetSince()) + " to " + localTime(g.GetUntil())
		}
		text := fmt.Sprintf("records %s may be missing: %s", period, cmp.Or(gapReasons[g.GetReason()], "the reason is unknown"))
		if (withControllers || !g.GetControllersOnly()) && !slices.Contains(to, text) {
			to = append(to, text)
		}
	}
	return to
}

func (c Client) warn(texts ...string) {
	for _, text := range texts {
		_, _ = fmt.Fprintln(c.Warnings, "Warning:", printable.Escape(text))
	}
}

func localTime(t *timestamppb.Timestamp) string { return t.AsTime().Local().Format(time.DateTime) }

// row writes one line of a table. Any cell may hold text that another user chose.
func row(w io.Writer, cells ...string) {
	for i := range cells {
		cells[i] = printable.Escape(cmp.Or(cells[i], "-"))
	}
	_, _ = fmt.Fprintln(w, strings.Join(cells, "\t"))
}

// qualified returns "deployment/web", or "shop/deployment/web" with a namespace.
func qualified(namespace, object string) string { return strings.TrimPrefix(namespace+"/"+object, "/") }
