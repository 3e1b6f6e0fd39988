package rpc_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// manyLarge are so many ConfigMaps of a megabyte that no message holds them all.
const manyLarge = 70

// large serves them to a client of the SDK and to one that makes the calls by hand.
func large(t *testing.T) (*sdk.Client, apiv1.ObjectServiceClient) {
	t.Helper()
	replica := objectstest.NewReplica()
	client, err := sdk.Dial(sdk.Config{Servers: []string{"bufconn"}, Dialer: listenOver(t, replica), ProbeInterval: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	text := strings.Repeat("x", 1_040_000)
	for i := range manyLarge {
		_, err := sdk.Create(t.Context(), client, &corev1.ConfigMap{
			Namespace: "default", Name: fmt.Sprint("large-", i), Data: map[string]string{"text": text},
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return client, apiv1.NewObjectServiceClient(client.Conn())
}

// What a message cannot hold is sent in several, or the caller is told what was done.
func TestManyLargeObjects(t *testing.T) {
	client, raw := large(t)
	t.Run("the first events of a watch", func(t *testing.T) {
		stream, err := raw.Watch(t.Context(), &apiv1.WatchRequest{Type: cmType, SendInitialEvents: true}, grpc.MaxCallRecvMsgSize(2<<20))
		if err != nil {
			t.Fatal(err)
		}
		for n := 0; ; {
			response, err := stream.Recv()
			if err != nil {
				t.Fatalf("after %d objects: %v", n, err)
			}
			n += len(response.GetEvents())
			if last := response.GetEvents()[len(response.GetEvents())-1]; last.GetInitialEventsEnd() {
				if n != manyLarge+1 {
					t.Errorf("%d events, want %d", n, manyLarge+1)
				}
				return
			}
		}
	})
	t.Run("a list", func(t *testing.T) {
		n := 0
		for _, err := range sdk.All[*corev1.ConfigMap](t.Context(), client, sdk.ListOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
			n++
		}
		if n != manyLarge {
			t.Errorf("in pages: %d objects", n)
		}
		if page, err := sdk.List[*corev1.ConfigMap](t.Context(), client, sdk.ListOptions{}); err != nil || len(page.Items) != manyLarge || page.Continue != "" {
			t.Errorf("without a limit: %v", err)
		}
		if page, err := sdk.MetadataOf(client, cmType).List(t.Context(), sdk.ListOptions{Limit: 500}); err != nil || len(page.Items) != manyLarge {
			t.Errorf("metadata: %v", err)
		}
		// A client that asks for all in one message is told so, and nothing is cut off.
		_, err := raw.List(t.Context(), &apiv1.ListRequest{Type: cmType})
		if got := detail(t, err); got.Reason != metav1.StatusReasonRequestEntityTooLarge {
			t.Errorf("all at once: %v", err)
		}
	})
	t.Run("a transaction", func(t *testing.T) {
		var ops []sdk.Operation
		for i := range manyLarge {
			ops = append(ops, sdk.DeleteOp[*corev1.ConfigMap]("default", fmt.Sprint("large-", i), sdk.DeleteOptions{}))
		}
		_, err := client.Transact(t.Context(), ops...)
		if !errors.Is(err, sdk.ErrAnswerTooLarge) || sdk.OutcomeUnknown(err) || sdk.IsRetryable(err) {
			t.Errorf("deleted: %v", err)
		}
		if status.Code(err) != codes.Unknown {
			t.Errorf("code %v", status.Code(err))
		}
		if _, err := sdk.Get[*corev1.ConfigMap](t.Context(), client, "default", "large-0"); !apierrors.IsNotFound(err) {
			t.Errorf("it is still there: %v", err)
		}
	})
}

func TestTypeThatIsNotServed(t *testing.T) {
	client, err := sdk.Dial(sdk.Config{Servers: []string{"bufconn"}, Dialer: listenOver(t, objectstest.NewReplica()), ProbeInterval: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = sdk.MetadataOf(client, "k8s.io.api.core.v3.Pod").Watch(t.Context(), sdk.WatchOptions{}).Next()
	if !sdk.IsNotServed(err) || !apierrors.HasStatusCause(err, "TypeNotServed") {
		t.Errorf("got %v", err)
	}
}
