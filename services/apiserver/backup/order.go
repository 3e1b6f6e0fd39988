package backup

import (
	"cmp"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
)

// parallelHeaders is how many files SortByRevision reads at a time.
const parallelHeaders = 8

// SortByRevision corrects the order of files that are sorted by their names, newest first. A name has the time of a server's
// clock, which may have been wrong. The files of each cluster exchange their positions so that the highest revision comes
// first. A file whose header cannot be read stays where it is, so that its reader reports the error.
func SortByRevision(files []Source) {
	headers := make([]snapshotfile.Header, len(files))
	var reading errgroup.Group
	reading.SetLimit(parallelHeaders)
	for i, file := range files {
		reading.Go(func() error {
			headers[i] = file.header()
			return nil
		})
	}
	_ = reading.Wait()
	positions := map[string][]int{} // by cluster
	for i, header := range headers {
		if header.Cluster != "" {
			positions[header.Cluster] = append(positions[header.Cluster], i)
		}
	}
	before := slices.Clone(files)
	for _, own := range positions {
		sorted := slices.SortedStableFunc(slices.Values(own), func(a, b int) int { return cmp.Compare(headers[b].Revision, headers[a].Revision) })
		for i, from := range sorted {
			files[own[i]] = before[from]
		}
	}
}

// header returns the zero value if the file cannot be read.
func (s Source) header() snapshotfile.Header {
	file, err := s.Open()
	if err != nil {
		return snapshotfile.Header{}
	}
	defer file.Close()
	c, err := s.open(file)
	if err != nil {
		return snapshotfile.Header{}
	}
	return c.stream.Header()
}
