package rpc_test

import (
	"context"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	"k8s.io/utils/ptr"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Calls that arrive together belong to different FlowSchemas, if these look at what is
// asked for.
func TestCallsOfOneMessageArePrioritized(t *testing.T) {
	service, replica := objectstest.New(t)
	gate := fairness.New(fairness.DefaultLimits())
	gate.Follow(replica.Store())
	var changes []objects.Change
	for _, obj := range []registry.Object{
		&flowcontrolv1.PriorityLevelConfiguration{Name: "never", Spec: flowcontrolv1.PriorityLevelConfigurationSpec{
			Type: flowcontrolv1.PriorityLevelEnablementLimited, Limited: &flowcontrolv1.LimitedPriorityLevelConfiguration{
				NominalConcurrencyShares: ptr.To[int32](0), BorrowingLimitPercent: ptr.To[int32](0), LimitResponse: flowcontrolv1.LimitResponse{Type: flowcontrolv1.LimitResponseTypeReject},
			},
		}},
		&flowcontrolv1.FlowSchema{Name: "no-maps", Spec: flowcontrolv1.FlowSchemaSpec{
			PriorityLevelConfiguration: flowcontrolv1.PriorityLevelConfigurationReference{Name: "never"},
			Rules: []flowcontrolv1.PolicyRulesWithSubjects{{
				Subjects: []flowcontrolv1.Subject{{Kind: flowcontrolv1.SubjectKindUser, User: &flowcontrolv1.UserSubject{Name: "eve"}}},
				ResourceRules: []flowcontrolv1.ResourcePolicyRule{{
					Verbs: []string{"get", "create"}, APIGroups: []string{""}, Resources: []string{"configmaps"}, Namespaces: []string{"default"},
				}},
			}},
		}},
	} {
		kind, _ := service.Kinds().Of(obj)
		changes = append(changes, objects.Change{Target: objects.Target{Kind: kind}, Create: obj})
	}
	if _, err := service.Transact(objectstest.As(pki.AdminIdentity()), changes, false); err != nil {
		t.Fatal(err)
	}

	other := getting("a", "")
	other.GetGet().Key.Type = podType
	calls := []*apiv1.Call{other, getting("a", ""), doing(creating(configMap("a"), false)), doing(deleting("a"))}
	for i, c := range calls {
		c.Id = uint64(i)
	}
	var mu sync.Mutex
	got := make([]codes.Code, len(calls))
	rpc.New(service, gate, nil).Answer(access.WithUser(context.Background(), access.User{Name: "eve"}), calls, func(answers ...*apiv1.Answer) {
		mu.Lock()
		defer mu.Unlock()
		for _, a := range answers {
			got[a.GetId()] = codes.Code(a.GetFailure().GetCode())
		}
	})
	// She may do nothing, but the others are asked for.
	want := []codes.Code{codes.PermissionDenied, codes.ResourceExhausted, codes.ResourceExhausted, codes.PermissionDenied}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("call %d: %v, want %v", i, got[i], want[i])
		}
	}
}
