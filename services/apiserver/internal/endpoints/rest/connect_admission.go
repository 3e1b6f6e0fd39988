package rest

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// streamOptions build, by kind, the options object that admission sees for a stream, from the query and the
// proxy subpath.
var streamOptions = map[string]func(q url.Values, below string) runtime.Object{
	"PodExecOptions": func(q url.Values, _ string) runtime.Object {
		return &corev1.PodExecOptions{
			Stdin: isSet(q, "stdin"), Stdout: isSet(q, "stdout"), Stderr: isSet(q, "stderr"), TTY: isSet(q, "tty"),
			Container: q.Get("container"), Command: q["command"],
		}
	},
	"PodAttachOptions": func(q url.Values, _ string) runtime.Object {
		return &corev1.PodAttachOptions{
			Stdin: isSet(q, "stdin"), Stdout: isSet(q, "stdout"), Stderr: isSet(q, "stderr"), TTY: isSet(q, "tty"), Container: q.Get("container"),
		}
	},
	"PodPortForwardOptions": func(q url.Values, _ string) runtime.Object {
		out := &corev1.PodPortForwardOptions{}
		for _, text := range q["ports"] {
			if port, err := strconv.ParseInt(text, 10, 32); err == nil { // An invalid port is rejected later.
				out.Ports = append(out.Ports, int32(port))
			}
		}
		return out
	},
	"PodProxyOptions":     func(_ url.Values, below string) runtime.Object { return &corev1.PodProxyOptions{Path: below} },
	"ServiceProxyOptions": func(_ url.Values, below string) runtime.Object { return &corev1.ServiceProxyOptions{Path: below} },
	"NodeProxyOptions":    func(_ url.Values, below string) runtime.Object { return &corev1.NodeProxyOptions{Path: below} },
}

// admitStream runs admission for a stream that the caller is authorized to open.
func (c *connector) admitStream(r *http.Request, t objects.Target) error {
	sub, ok := t.Kind.Subresource(t.Subresource)
	if !ok || streamOptions[sub.GVK.Kind] == nil {
		return nil
	}
	_, below, _ := strings.Cut(r.URL.Path, proxyPrefix(t))
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	return c.objects.Connect(ctx, t, streamOptions[sub.GVK.Kind](r.URL.Query(), strings.TrimPrefix(below, "/")))
}

// admitEntry keeps a namespace's users out of the pods that have access to their node.
func (c *connector) admitEntry(ctx context.Context, t objects.Target, pod *corev1.Pod) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.objects.AdmitEntry(ctx, t, pod)
}
