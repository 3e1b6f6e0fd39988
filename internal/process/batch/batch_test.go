package batch_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/process/batch"
)

// object is its own size.
type object int

func (o object) Size() int { return int(o) }

func TestEachSplitsBySize(t *testing.T) {
	const half = batch.MaxBytes / 2
	objects := []object{1, 1, 3 * half, half, half, 1}
	rejected := errors.New("rejected")
	var sent [][]int
	errs := batch.Each(t.Context(), func(_ context.Context, ops ...int) []error {
		sent = append(sent, ops)
		out := make([]error, len(ops))
		if at := slices.Index(ops, 4); at >= 0 {
			out[at] = rejected
		}
		return out
	}, objects, func(i int) int { return i })
	if want := [][]int{{0, 1}, {2}, {3, 4}, {5}}; !reflect.DeepEqual(sent, want) {
		t.Errorf("sent %v, want %v", sent, want)
	}
	if want := []error{nil, nil, nil, nil, rejected, nil}; !slices.Equal(errs, want) {
		t.Errorf("got %v, want %v", errs, want)
	}
}

func TestLargeObjectsTakeTurnsAndSmallOnesDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := batch.WithPool(t.Context())
		begin := time.Now()
		var workers sync.WaitGroup
		for range 12 {
			workers.Go(func() {
				ctx, release := batch.Admit(ctx, batch.MaxBytes)
				defer release()
				_, sent := batch.Reserve(ctx, 1, func(int) int { return batch.MaxBytes })
				defer sent()
				time.Sleep(time.Second)
			})
		}
		synctest.Wait()
		count, release := batch.Reserve(ctx, 500, func(int) int { return 1 << 10 })
		release()
		if count != 64 || time.Since(begin) != 0 {
			t.Errorf("a batch of %d small objects began after %v, want 64 immediately", count, time.Since(begin))
		}
		workers.Wait()
		if took := time.Since(begin); took != 3*time.Second {
			t.Errorf("12 large objects took %v, want 3 turns of 4", took)
		}
		count, _ = batch.Reserve(ctx, 500, func(int) int { return 1 << 10 })
		if count != 500 {
			t.Errorf("a batch has %d small objects while the pool is free, want 500", count)
		}
	})
}

// Only lists can repeat a struct, so their items determine the ratio. An item has a tag and a length.
func TestExpansionCoversEveryListItem(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type)
	visit = func(typ reflect.Type) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		switch typ.Kind() {
		case reflect.Slice:
			encoded := 2 + batch.Size(reflect.New(typ.Elem()).Interface())
			if decoded := int(typ.Elem().Size()); decoded > encoded*batch.Expansion {
				t.Errorf("an empty %v has %d bytes in memory and %d encoded", typ.Elem(), decoded, encoded)
			}
			visit(typ.Elem())
		case reflect.Pointer, reflect.Map:
			visit(typ.Elem())
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type)
			}
		default:
		}
	}
	visit(reflect.TypeFor[corev1.Pod]())
}
