package bounded

import (
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// maxQuantityLength and maxExponent bound a quantity, which is computed with arbitrary precision.
const maxQuantityLength, maxExponent = 1000, 999

// Quantity parses a quantity.
func Quantity(text string) (resource.Quantity, error) {
	if err := checkQuantity(text); err != nil {
		return resource.Quantity{}, err
	}
	return resource.ParseQuantity(text)
}

func checkQuantity(text string) error {
	if len(text) > maxQuantityLength {
		return outOfRange("quantity %.30q is out of range: it has more than %d characters", text, maxQuantityLength)
	}
	exponent := int64(0)
	if at := strings.LastIndexAny(text, "eE"); at >= 0 {
		exponent, _ = strconv.ParseInt(strings.TrimSpace(text[at+1:]), 10, 64) // 0 for the suffixes E and Ei
	}
	if exponent > maxExponent || exponent < -maxExponent {
		return outOfRange("quantity %.30q is out of range: its exponent must be between -%[2]d and %[2]d", text, maxExponent)
	}
	return nil
}
