package api

import (
	"context"
	"fmt"
	"io"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/musterhq/muster/integration/bench/report"
)

// lister lists a namespace, and fails if the response is too short for the number of pods.
type lister func(ctx context.Context, client kubernetes.Interface, namespace string, pods int) error

// lists lists all pods repeatedly, from one client.
func lists(list lister) measure {
	return func(ctx context.Context, b *bed) ([]Figure, error) {
		if err := b.fill(ctx); err != nil {
			return nil, err
		}
		return b.timeLists(ctx, "", list, filled, podCount)
	}
}

func (b *bed) timeLists(ctx context.Context, suffix string, list lister, namespace string, pods int) ([]Figure, error) {
	var times []time.Duration
	u, err := b.observe(ctx, suffix, func() error {
		for begin := time.Now(); len(times) < 3 || time.Since(begin) < b.options.Duration/2; {
			before := time.Now()
			if err := list(ctx, b.client, namespace, pods); err != nil {
				return err
			}
			times = append(times, time.Since(before))
		}
		return nil
	})
	return []Figure{{suffix, "ms", report.Quantile(times, 0.5)}, {suffix + "/cpu", "ms", microsEach(u.servers, len(times)) / 1e3}}, err
}

// readList discards the response without decoding it.
func readList(contentType, resourceVersion string) lister {
	return func(ctx context.Context, client kubernetes.Interface, namespace string, pods int) error {
		body, err := client.CoreV1().RESTClient().Get().Namespace(namespace).Resource("pods").SetHeader("Accept", contentType).
			VersionedParams(&metav1.ListOptions{ResourceVersion: resourceVersion}, scheme.ParameterCodec).Stream(ctx)
		if err != nil {
			return err
		}
		defer body.Close()
		size, err := io.Copy(io.Discard, body)
		if err == nil && size < int64(pods)<<10 {
			err = fmt.Errorf("the list of %d pods has only %d bytes", pods, size)
		}
		return err
	}
}

// decodeList decodes pages of limit pods, or one page if limit is 0.
func decodeList(limit int64) lister {
	return func(ctx context.Context, client kubernetes.Interface, namespace string, pods int) error {
		for next := ""; pods > 0; {
			list, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{Limit: limit, Continue: next})
			if err != nil {
				return err
			}
			pods, next = pods-len(list.Items), list.Continue
			if next == "" && pods != 0 {
				return fmt.Errorf("the list lacks %d pods", pods)
			}
		}
		return nil
	}
}

// deleteCollection deletes all pods with one request.
func deleteCollection(ctx context.Context, b *bed) ([]Figure, error) {
	if err := b.fill(ctx); err != nil {
		return nil, err
	}
	pods := b.client.CoreV1().Pods(filled)
	u, err := b.observe(ctx, "", func() error { return pods.DeleteCollection(ctx, *metav1.NewDeleteOptions(0), metav1.ListOptions{}) })
	if err != nil {
		return nil, err
	}
	left, err := pods.List(ctx, metav1.ListOptions{Limit: 1})
	if err == nil && len(left.Items) > 0 {
		err = fmt.Errorf("pod %s was not deleted", left.Items[0].Name)
	}
	return []Figure{{"", "s", u.elapsed.Seconds()}, {"/cpu", "s", u.servers.Seconds()}}, err
}
