package orlop

/*
#include <orlop.h>
*/
import "C"

import "unsafe"

// An allocation for each key and value would cost more than reading them. So small ones share blocks. A block stays as long as
// any of its slices, so blocks are small, and keys do not share them with values.
const (
	blockBytes     = 4096
	sharedBytesMax = blockBytes / 8
)

func borrow(b C.struct_orlop_bytes) []byte {
	return unsafe.Slice((*byte)(b.data), int(b.len))
}

// take never returns nil.
func take(b C.struct_orlop_bytes) []byte {
	return append([]byte{}, borrow(b)...)
}

// block holds the copies of byte strings.
type block struct {
	bytes []byte
	used  int
}

// take copies a string. left is the number of strings that remain to be copied, including this one.
func (b *block) take(from C.struct_orlop_bytes, left int) []byte {
	size := int(from.len)
	if size == 0 || size > sharedBytesMax {
		return take(from)
	}
	if b.used+size > len(b.bytes) {
		if left > blockBytes/size {
			left = blockBytes / size
		}
		b.bytes, b.used = make([]byte, left*size), 0
	}
	to := b.bytes[b.used : b.used+size : b.used+size] // with this capacity, an append cannot overwrite the next string
	b.used += copy(to, borrow(from))
	return to
}

// pairCopier copies the pairs of one reply into Go's memory.
type pairCopier struct {
	keys, values block
}

func (c *pairCopier) copy(to *Pair, from *C.struct_orlop_kv, left int) {
	to.Key, to.Value = c.keys.take(from.key, left), c.values.take(from.value, left)
	to.CreateRevision, to.ModRevision = int64(from.create_revision), int64(from.mod_revision)
	to.Version, to.Lease = int64(from.version), int64(from.lease)
}
