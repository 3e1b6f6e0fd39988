package apply

import "github.com/musterhq/muster/sdk"

// batch is a transaction that applies some of a plan's manifests.
type batch struct {
	tx sdk.Transaction
	// of maps each operation to its manifest's index. last holds each manifest's last operation, in the order
	// given.
	of, last     []int
	replacements map[int]*replacement // by operation
}

func (p plan) batch(order []int) *batch {
	b := &batch{replacements: map[int]*replacement{}}
	for _, i := range order {
		if p.first != nil && p.first[i] != nil {
			b.tx.Add(*p.first[i])
			b.of = append(b.of, i)
		}
		if r := p.replacements[i]; r != nil {
			b.replacements[b.tx.Len()] = r
		}
		b.tx.Add(p.operations[i])
		b.last = append(b.last, len(b.of))
		b.of = append(b.of, i)
	}
	return b
}

// fit returns the longest prefix of order that fits in one transaction.
func (p plan) fit(order []int) []int {
	capacity := sdk.MaxOperations
	for n, i := range order {
		capacity--
		if p.first != nil && p.first[i] != nil {
			capacity--
		}
		if capacity < 0 {
			return order[:n]
		}
	}
	return order
}
