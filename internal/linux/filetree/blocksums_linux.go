package filetree

const (
	// blockSize is the number of bytes that one checksum covers. Extents start at its multiples.
	blockSize = extentAlignment
	// minSummedSize is the size below which a file's copy is cheap enough to read.
	minSummedSize = 1 << 20
	// maxSummedBlocks limits a Mirror's checksums to 16 MiB of memory, or 128 GiB of files.
	maxSummedBlocks = 2 << 20
)

// blockSums has the checksums of the whole blocks of a copied file, so that a pass need not read a block that is unchanged.
// A busy database then costs half of the reads, and its copy does not displace it from the page cache.
//
// A block whose content is unknown has the checksum 0. Several goroutines may use different blocks.
type blockSums []uint64

// of returns the checksum of content for the block at an offset, or 0 if that block gets none.
func (b blockSums) of(offset int64, content []byte) uint64 {
	if offset%blockSize != 0 || len(content) != blockSize || offset/blockSize >= int64(len(b)) {
		return 0
	}
	return Checksum(content)
}

func (b blockSums) has(offset int64, sum uint64) bool {
	return sum != 0 && b[offset/blockSize] == sum
}

func (b blockSums) set(offset int64, sum uint64) {
	if sum != 0 {
		b[offset/blockSize] = sum
	}
}

// forget must precede every change of a range of the copy.
func (b blockSums) forget(x Extent) {
	count := int64(len(b))
	first := min(x.Offset/blockSize, count)
	end := min((x.Offset+x.Length+blockSize-1)/blockSize, count)
	clear(b[first:end])
}

// summedFiles has the blockSums of the files that have changed since their first copy. Only the walk of a pass uses it.
type summedFiles struct {
	byCopy map[inodeID]blockSums
	blocks int64
}

// resize returns the checksums for a file of the copy that is about to be edited to a size.
func (s *summedFiles) resize(id inodeID, size int64) blockSums {
	b, isKnown := s.byCopy[id]
	count := size / blockSize
	if isKnown && count == int64(len(b)) {
		return b
	}
	s.remove(id)
	if size < minSummedSize || s.blocks+count > maxSummedBlocks {
		return nil
	}
	if s.byCopy == nil {
		s.byCopy = map[inodeID]blockSums{}
	}
	resized := make(blockSums, count)
	copy(resized, b)
	s.byCopy[id] = resized
	s.blocks += count
	return resized
}

func (s *summedFiles) remove(id inodeID) {
	s.blocks -= int64(len(s.byCopy[id]))
	delete(s.byCopy, id)
}

// keepOnly removes the checksums of the files that the copy no longer has.
func (s *summedFiles) keepOnly(present map[inodeID]bool) {
	for id := range s.byCopy {
		if !present[id] {
			s.remove(id)
		}
	}
}
