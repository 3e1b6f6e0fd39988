package timeseries

import (
	"os"
	"reflect"
	"strconv"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

func TestCompressedFlushesHaveTheSameSamples(t *testing.T) {
	for count, shrinks := range map[int]bool{500: true, 6000: false} {
		plain, small := open(t, Config{}), open(t, Config{Compress: true})
		var list []labels.Labels
		for i := range count {
			list = append(list, named("apiserver_request_total", "instance", "server1", "job", "apiserver", "resource", strconv.Itoa(i)))
		}
		for _, s := range []*Store{plain, small} {
			commitRange(t, s.NewBatch(), epoch, epoch+minute, constant(1), list...)
			s.flush()
		}
		info, err := os.Stat(small.segments[0].path)
		must(t, err)
		if size := small.segments[0].size; size != info.Size() || (size < plain.segments[0].size*2/3) != shrinks {
			t.Errorf("%d series: a segment of %d bytes is counted as %d, and has %d without compression", count, info.Size(), size, plain.segments[0].size)
		}
		compare := func(when string, s *Store) {
			for _, matchers := range [][]*labels.Matcher{nil, {equal("resource", "7")}} {
				if !reflect.DeepEqual(expand(t, selectAll(t, s, matchers...)), expand(t, selectAll(t, plain, matchers...))) {
					t.Errorf("%d series: the samples of %v differ %s", count, matchers, when)
				}
			}
		}
		compare("after the flush", small)
		compare("after a restart", open(t, small.config))
		maintain(t, small, epoch+3*hour)
		compare("after a merge", small)
	}
}
