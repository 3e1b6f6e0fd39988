package restic

import "github.com/musterhq/muster/internal/process/budget"

// A few blocks of a volume or a pack can describe gigabytes of listings, so these limits do not depend on the machine.
const (
	// maxOpenBytes bounds the weight of the listings of a directory and its ancestors.
	maxOpenBytes = 256 << 20
	// maxRepeatedBytes bounds the text that holes and additional hard links add to the listings of a snapshot.
	maxRepeatedBytes = 1 << 30
	// maxExcessBytes bounds the text of a snapshot's listings beyond plausibleRatio times their stored size.
	maxExcessBytes = 2 * maxRepeatedBytes
	plausibleRatio = 64
	// maxMetadataText bounds the text of a node, other than its content.
	maxMetadataText = 4 << 20
	// maxJSONText and maxJSONValues bound an index, snapshot or lock. restic puts up to 150,000 blobs into an index file.
	maxJSONText, maxJSONValues = 64 << 20, 1 << 20
)

// The estimated memory in bytes of what an operation holds.
const (
	nodeCost, attributeCost, runCost = 320, 80, 40
	// blobCost is for a blob in the index, and keyCost for one more map entry.
	blobCost, keyCost = 140, 90
	// fileCost is for a pack or an index file.
	fileCost = 256
)

var (
	errTooLarge = budget.Exceeded(
		"the directory's listing exceeds the limit of %d MiB: move some of its files to subdirectories", maxBlobSize>>20)
	errFileSize = budget.Exceeded(
		"the file's size, including holes, exceeds the limit of %d TiB: split the file", int64(maxFileBlobs)*largeZeros>>40)
	errOpen = budget.Exceeded(
		"the listings of a directory and its ancestors exceed the limit of %d MiB: move large directories out of each other", maxOpenBytes>>20)
	errRepeated = budget.Exceeded(
		"the volume's holes and hard links exceed the limit of %d TiB: shrink or remove sparse files, or hard links to large files",
		int64(maxRepeatedBytes/idText)*largeZeros>>40)
	errExcess = budget.Exceeded(
		"the snapshot's listings expand beyond the limit of %d GiB: shrink or remove sparse files and hard links, and back up again",
		maxExcessBytes>>30)
)

// weight estimates the memory of a decoded node.
func (n *node) weight() int64 {
	return int64(nodeCost+len(n.Name)+len(n.LinkTarget)+len(n.RawLinkTarget)+runCost*len(n.Content)) + n.attributeWeight()
}

func (n *node) attributeWeight() (weight int64) {
	for _, a := range n.Attributes {
		weight += int64(attributeCost + len(a.Name) + len(a.RawName) + len(a.Value))
	}
	return weight
}

// repeatedBytes returns how much of a node's text stands for nothing on the volume's disk.
func (n *node) repeatedBytes(additionalLink bool) int64 {
	if additionalLink {
		return max(n.Content.count()-1, 0)*int64(idText) + n.attributeWeight()
	}
	return (n.Content.count() - int64(len(n.Content))) * int64(idText)
}
