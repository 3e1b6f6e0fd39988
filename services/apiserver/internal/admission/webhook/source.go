package webhook

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/admission/plugin/webhook/matchconditions"
	"k8s.io/apiserver/pkg/cel/environment"
	utilwebhook "k8s.io/apiserver/pkg/util/webhook"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

// hook is one webhook of a configuration.
type hook struct {
	key, name, configuration string
	selection                admission.Matcher
	conditions               func() matchconditions.Matcher // nil without any
	client                   utilwebhook.ClientConfig
	reviews                  []string
	timeout                  time.Duration
	failOpen                 bool // failurePolicy: Ignore
	mutating                 bool
	again                    bool // reinvocationPolicy: IfNeeded
	dryRunSafe               bool // sideEffects: None or NoneOnDryRun
	waiting                  webhookclient.Waiters
}

// source caches the stored mutating or validating webhooks, ordered by configuration name.
type source struct {
	resource string
	read     func(value []byte) ([]*hook, error)

	latest atomic.Pointer[stored]
	mu     sync.Mutex
}

type stored struct {
	mark  state.Mark
	hooks []*hook
}

// at returns the webhooks in a view of the state.
func (s *source) at(view admission.View) []*hook {
	mark := view.Mark(s.resource)
	if mark == (state.Mark{}) {
		return nil
	}
	if latest := s.latest.Load(); latest != nil && latest.mark == mark {
		return latest.hooks
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if latest := s.latest.Load(); latest != nil && latest.mark == mark {
		return latest.hooks // Another request has loaded them.
	}
	now := &stored{mark: mark}
	for found := range view.Stored(s.resource) {
		hooks, err := s.read(found.Value)
		if err != nil {
			continue // Stored objects always decode.
		}
		now.hooks = append(now.hooks, hooks...)
	}
	s.latest.Store(now)
	return now.hooks
}

func readMutating(value []byte) ([]*hook, error) {
	obj := &admissionregistrationv1.MutatingWebhookConfiguration{}
	if err := obj.Unmarshal(value); err != nil {
		return nil, fmt.Errorf("decode webhook configuration: %w", err)
	}
	out := make([]*hook, len(obj.Webhooks))
	for i := range obj.Webhooks {
		w := &obj.Webhooks[i]
		one, err := newHook(&obj.ObjectMeta, i, true, &admissionregistrationv1.ValidatingWebhook{
			Name: w.Name, ClientConfig: w.ClientConfig, Rules: w.Rules, FailurePolicy: w.FailurePolicy, MatchPolicy: w.MatchPolicy,
			NamespaceSelector: w.NamespaceSelector, ObjectSelector: w.ObjectSelector, TimeoutSeconds: w.TimeoutSeconds,
			AdmissionReviewVersions: w.AdmissionReviewVersions, MatchConditions: w.MatchConditions, SideEffects: w.SideEffects,
		})
		if err != nil {
			return nil, err
		}
		one.again = ptr.Deref(w.ReinvocationPolicy, "") == admissionregistrationv1.IfNeededReinvocationPolicy
		out[i] = one
	}
	return out, nil
}

func readValidating(value []byte) ([]*hook, error) {
	obj := &admissionregistrationv1.ValidatingWebhookConfiguration{}
	if err := obj.Unmarshal(value); err != nil {
		return nil, fmt.Errorf("decode webhook configuration: %w", err)
	}
	out := make([]*hook, len(obj.Webhooks))
	for i := range obj.Webhooks {
		var err error
		if out[i], err = newHook(&obj.ObjectMeta, i, false, &obj.Webhooks[i]); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func newHook(meta *metav1.ObjectMeta, i int, mutating bool, w *admissionregistrationv1.ValidatingWebhook) (*hook, error) {
	h := &hook{
		// Cached results apply only to this generation of the webhook.
		key:  string(meta.UID) + "/" + strconv.FormatInt(meta.Generation, 10) + "/" + strconv.Itoa(i),
		name: w.Name, configuration: meta.Name, client: clientOf(w), reviews: w.AdmissionReviewVersions,
		timeout:  time.Duration(ptr.Deref(w.TimeoutSeconds, 0)) * time.Second,
		failOpen: ptr.Deref(w.FailurePolicy, "") == admissionregistrationv1.Ignore,
		mutating: mutating,
	}
	switch ptr.Deref(w.SideEffects, "") {
	case admissionregistrationv1.SideEffectClassNone, admissionregistrationv1.SideEffectClassNoneOnDryRun:
		h.dryRunSafe = true
	}
	var err error
	if h.selection.Namespaces, err = selector(w.NamespaceSelector); err != nil {
		return nil, err
	}
	if h.selection.Objects, err = selector(w.ObjectSelector); err != nil {
		return nil, err
	}
	h.selection.Exact = ptr.Deref(w.MatchPolicy, "") == admissionregistrationv1.Exact
	for _, rule := range w.Rules {
		h.selection.Rules = append(h.selection.Rules, admissionregistrationv1.NamedRuleWithOperations{RuleWithOperations: rule})
	}
	if len(w.Rules) == 0 {
		h.selection.Objects = labels.Nothing() // A webhook without rules matches nothing.
	}
	if len(w.MatchConditions) > 0 {
		h.conditions = sync.OnceValue(func() matchconditions.Matcher { return compile(w, mutating) })
	}
	return h, nil
}

func selector(s *metav1.LabelSelector) (labels.Selector, error) {
	if s == nil {
		return labels.Everything(), nil
	}
	return metav1.LabelSelectorAsSelector(s)
}

func clientOf(w *admissionregistrationv1.ValidatingWebhook) utilwebhook.ClientConfig {
	out := utilwebhook.ClientConfig{Name: w.Name, URL: ptr.Deref(w.ClientConfig.URL, ""), CABundle: w.ClientConfig.CABundle}
	if s := w.ClientConfig.Service; s != nil {
		out.Service = &utilwebhook.ClientConfigService{Namespace: s.Namespace, Name: s.Name, Path: ptr.Deref(s.Path, ""), Port: ptr.Deref(s.Port, 443)}
	}
	return out
}

// compiler is shared by all webhooks, because it is slow to create.
var compiler = sync.OnceValue(func() plugincel.ConditionCompiler {
	return plugincel.NewConditionCompiler(celenv.Base())
})

func compile(w *admissionregistrationv1.ValidatingWebhook, mutating bool) matchconditions.Matcher {
	expressions := make([]plugincel.ExpressionAccessor, len(w.MatchConditions))
	for i := range w.MatchConditions {
		expressions[i] = &matchconditions.MatchCondition{Name: w.MatchConditions[i].Name, Expression: w.MatchConditions[i].Expression}
	}
	sort := "validating"
	if mutating {
		sort = "admit"
	}
	has := plugincel.OptionalVariableDeclarations{HasAuthorizer: true}
	return matchconditions.NewMatcher(compiler().CompileCondition(expressions, has, environment.StoredExpressions), w.FailurePolicy, "webhook", sort, w.Name)
}
