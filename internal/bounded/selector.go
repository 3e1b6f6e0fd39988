package bounded

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
)

// A watch keeps its selector, and evaluates it for every event. The two bytes "a," become a requirement of 140 bytes.
const (
	maxSelectorBytes = 128 << 10
	// maxRequirements bounds a selector's requirements, and maxValues the values of all its sets together.
	maxRequirements, maxValues = 500, 5000
)

// LabelSelector parses a label selector.
func LabelSelector(text string) (labels.Selector, error) {
	if len(text) > maxSelectorBytes {
		return nil, Exceeded("the label selector has more than %d bytes", maxSelectorBytes)
	}
	requirements, values, inSet := 1, 0, false
	for _, r := range text {
		switch {
		case r == '(':
			inSet = true
			values++
		case r == ')':
			inSet = false
		case r == ',' && inSet:
			values++
		case r == ',':
			requirements++
		}
	}
	if err := checkLabelCounts(requirements, values); err != nil {
		return nil, err
	}
	return labels.Parse(text)
}

// CheckLabelSelector applies the limits of LabelSelector to a selector in an object, which may be nil. It is for
// validation. Readers still evaluate a stored selector of any size, because ignoring one could lift a restriction.
func CheckLabelSelector(selector *metav1.LabelSelector) error {
	if selector == nil {
		return nil
	}
	values := 0
	for _, requirement := range selector.MatchExpressions {
		values += len(requirement.Values)
	}
	return checkLabelCounts(len(selector.MatchLabels)+len(selector.MatchExpressions), values)
}

func checkLabelCounts(requirements, values int) error {
	switch {
	case requirements > maxRequirements:
		return Exceeded("the label selector has more than %d requirements", maxRequirements)
	case values > maxValues:
		return Exceeded("the label selector has more than %d values", maxValues)
	}
	return nil
}

// FieldSelector parses a field selector.
func FieldSelector(text string) (fields.Selector, error) {
	if len(text) > maxSelectorBytes {
		return nil, Exceeded("the field selector has more than %d bytes", maxSelectorBytes)
	}
	if strings.Count(text, ",") >= maxRequirements {
		return nil, Exceeded("the field selector has more than %d requirements", maxRequirements)
	}
	return fields.ParseSelector(text)
}
