package flowcontrol

import (
	"fmt"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/apis/flowcontrol/bootstrap"
	"k8s.io/apiserver/pkg/util/shufflesharding"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// Defaults and limits of Limited priority levels.
const (
	defaultShares      = 30
	defaultHandSize    = 8
	defaultQueues      = 64
	defaultQueueLength = 50

	maxQueues = 10_000_000
)

// exempt is the only level whose requests are never queued.
const exempt = flowcontrolv1.PriorityLevelConfigurationNameExempt

// PriorityLevelConfiguration defines the PriorityLevelConfiguration kind.
func PriorityLevelConfiguration() *registry.Kind {
	return registry.Define(flowcontrolv1.SchemeGroupVersion, &flowcontrolv1.PriorityLevelConfigurationList{}, registry.Definition[*flowcontrolv1.PriorityLevelConfiguration]{
		Status: true, Generation: true,
		Default: defaultLevel, Validate: validateLevel,
		ValidateStatusUpdate: func(obj, _ *flowcontrolv1.PriorityLevelConfiguration) field.ErrorList {
			return validateConditions(obj.Status.Conditions, func(c flowcontrolv1.PriorityLevelConfigurationCondition) string { return string(c.Type) })
		},
		Columns: []registry.Column{
			registry.ColumnOf("Type", "string", flowcontrolv1.PriorityLevelConfigurationSpec{}.SwaggerDoc()["type"], func(obj *flowcontrolv1.PriorityLevelConfiguration) any {
				return string(obj.Spec.Type)
			}),
			registry.ColumnOf("NominalConcurrencyShares", "string", flowcontrolv1.LimitedPriorityLevelConfiguration{}.SwaggerDoc()["nominalConcurrencyShares"], func(obj *flowcontrolv1.PriorityLevelConfiguration) any {
				if l := obj.Spec.Limited; l != nil && l.NominalConcurrencyShares != nil {
					return int64(*l.NominalConcurrencyShares)
				}
				return registry.NoneCell
			}),
			queueColumn("Queues", "queues", func(q *flowcontrolv1.QueuingConfiguration) int32 { return q.Queues }),
			queueColumn("HandSize", "handSize", func(q *flowcontrolv1.QueuingConfiguration) int32 { return q.HandSize }),
			queueColumn("QueueLengthLimit", "queueLengthLimit", func(q *flowcontrolv1.QueuingConfiguration) int32 { return q.QueueLengthLimit }),
			registry.Age(),
		},
	})
}

func queueColumn(name, of string, value func(*flowcontrolv1.QueuingConfiguration) int32) registry.Column {
	return registry.ColumnOf(name, "string", flowcontrolv1.QueuingConfiguration{}.SwaggerDoc()[of], func(obj *flowcontrolv1.PriorityLevelConfiguration) any {
		if l := obj.Spec.Limited; l != nil && l.LimitResponse.Queuing != nil {
			return int64(value(l.LimitResponse.Queuing))
		}
		return registry.NoneCell
	})
}

func defaultLevel(obj *flowcontrolv1.PriorityLevelConfiguration) {
	if e := obj.Spec.Exempt; e != nil {
		registry.OrDefault(&e.NominalConcurrencyShares, 0)
		registry.OrDefault(&e.LendablePercent, 0)
	}
	l := obj.Spec.Limited
	if l == nil {
		return
	}
	registry.OrDefault(&l.NominalConcurrencyShares, defaultShares)
	registry.OrDefault(&l.LendablePercent, 0)
	if q := l.LimitResponse.Queuing; q != nil {
		registry.OrValue(&q.HandSize, defaultHandSize)
		registry.OrValue(&q.Queues, defaultQueues)
		registry.OrValue(&q.QueueLengthLimit, defaultQueueLength)
	}
}

func validateLevel(obj *flowcontrolv1.PriorityLevelConfiguration) field.ErrorList {
	path, spec := field.NewPath("spec"), &obj.Spec
	var errs field.ErrorList
	if (obj.Name == exempt) != (spec.Type == flowcontrolv1.PriorityLevelEnablementExempt) {
		errs = append(errs, field.Invalid(path.Child("type"), spec.Type, "must be 'Exempt' if and only if `name` is 'exempt'"))
	}
	switch spec.Type {
	case flowcontrolv1.PriorityLevelEnablementExempt:
		if spec.Limited != nil {
			errs = append(errs, field.Forbidden(path.Child("limited"), "must be nil if the type is not Limited"))
		}
		if e := spec.Exempt; e != nil {
			errs = append(errs, validateShares(e.NominalConcurrencyShares, e.LendablePercent, path.Child("exempt"))...)
		}
	case flowcontrolv1.PriorityLevelEnablementLimited:
		if spec.Exempt != nil {
			errs = append(errs, field.Forbidden(path.Child("exempt"), "must be nil if the type is Limited"))
		}
		if spec.Limited == nil {
			errs = append(errs, field.Required(path.Child("limited"), "must not be empty when type is Limited"))
		} else {
			errs = append(errs, validateLimited(spec.Limited, path.Child("limited"))...)
		}
	default:
		errs = append(errs, validators.OneOf(path.Child("type"), spec.Type, flowcontrolv1.PriorityLevelEnablementExempt, flowcontrolv1.PriorityLevelEnablementLimited)...)
	}
	return append(errs, validateMandatory(obj, path)...)
}

// validateMandatory rejects changes to the mandatory priority levels.
func validateMandatory(obj *flowcontrolv1.PriorityLevelConfiguration, path *field.Path) field.ErrorList {
	for _, fixed := range bootstrap.MandatoryPriorityLevelConfigurations {
		if fixed.Name != obj.Name {
			continue
		}
		spec, but := obj.Spec, ""
		if obj.Name == exempt {
			spec.Exempt, but = fixed.Spec.Exempt, " except the 'spec.exempt' field"
		}
		if !validators.Equal(spec, fixed.Spec) {
			return field.ErrorList{field.Invalid(path, "<value omitted>", fmt.Sprintf("spec of '%s'%s must equal the fixed value", obj.Name, but))}
		}
	}
	return nil
}

func validateShares(shares, lendable *int32, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if shares != nil && *shares < 0 {
		errs = append(errs, field.Invalid(path.Child("nominalConcurrencyShares"), *shares, "must be a non-negative integer"))
	}
	if lendable != nil && (*lendable < 0 || *lendable > 100) {
		errs = append(errs, field.Invalid(path.Child("lendablePercent"), *lendable, "must be between 0 and 100, inclusive"))
	}
	return errs
}

func validateLimited(l *flowcontrolv1.LimitedPriorityLevelConfiguration, path *field.Path) field.ErrorList {
	errs := validateShares(l.NominalConcurrencyShares, l.LendablePercent, path)
	if p := l.BorrowingLimitPercent; p != nil && *p < 0 {
		errs = append(errs, field.Invalid(path.Child("borrowingLimitPercent"), *p, "if specified, must be a non-negative integer"))
	}
	response, q := path.Child("limitResponse"), l.LimitResponse.Queuing
	switch queuing := response.Child("queuing"); l.LimitResponse.Type {
	case flowcontrolv1.LimitResponseTypeReject:
		if q != nil {
			errs = append(errs, field.Forbidden(queuing, "must be nil if limited.limitResponse.type is not Limited"))
		}
	case flowcontrolv1.LimitResponseTypeQueue:
		if q == nil {
			return append(errs, field.Required(queuing, "must not be empty if limited.limitResponse.type is Limited"))
		}
		errs = append(errs, validateQueues(q, queuing)...)
	default:
		errs = append(errs, validators.OneOf(response.Child("type"), l.LimitResponse.Type, flowcontrolv1.LimitResponseTypeQueue, flowcontrolv1.LimitResponseTypeReject)...)
	}
	return errs
}

func validateQueues(q *flowcontrolv1.QueuingConfiguration, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	invalid := func(name string, value int32, why string, args ...any) {
		errs = append(errs, field.Invalid(path.Child(name), value, fmt.Sprintf(why, args...)))
	}
	if q.QueueLengthLimit <= 0 {
		invalid("queueLengthLimit", q.QueueLengthLimit, "must be positive")
	}
	if q.Queues <= 0 {
		invalid("queues", q.Queues, "must be positive")
	} else if q.Queues > maxQueues {
		invalid("queues", q.Queues, "must not be greater than %d", maxQueues)
	}
	switch hand := q.HandSize; {
	case hand <= 0:
		invalid("handSize", hand, "must be positive")
	case hand > q.Queues:
		invalid("handSize", hand, "should not be greater than queues (%d)", q.Queues)
	default:
		if bits := shufflesharding.RequiredEntropyBits(int(q.Queues), int(hand)); bits > shufflesharding.MaxHashBits {
			invalid("handSize", hand, "required entropy bits of deckSize %d and handSize %d should not be greater than %d", q.Queues, hand, shufflesharding.MaxHashBits)
		}
	}
	return errs
}
