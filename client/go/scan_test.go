package orlop

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"
)

func numbered(i int) string {
	return fmt.Sprintf("k/%05d", i)
}

// fill returns the revision of its last put.
func fill(c *Client, count, valueBytes int) int64 {
	pairs := make([]Pair, count)
	for i := range pairs {
		pairs[i] = Pair{Key: []byte(numbered(i)), Value: []byte(strings.Repeat("v", valueBytes))}
	}
	must(c.PutAll(pairs))
	return must(c.Revision())
}

// collected leaves the loop after limit items.
func collected[T any](all iter.Seq2[T, error], limit int) (items []T, last error) {
	for item, err := range all {
		if last = err; err == nil {
			items = append(items, item)
		}
		if len(items) == limit {
			break
		}
	}
	return items, last
}

func TestAPIAScanReadsAnyRangeAtOneRevision(t *testing.T) {
	c := emptied(t)
	revision := fill(c, 300, 3)
	before := must(c.List("k/"))
	scan := c.Scan(background, Get{Keys: Prefix("k/")})
	must(c.Do(background, Delete{Keys: Between(numbered(200), "")}))
	var pairs []Pair
	for scan.Next() {
		pairs = append(pairs, scan.Pair())
	}
	equal(t, pairs, before)
	equal(t, []any{scan.Next(), scan.Err(), scan.Revision()}, []any{false, nil, revision})
	for _, get := range []Get{
		{Keys: Between(numbered(5), numbered(50))}, {Keys: Key(numbered(7))}, {Keys: Prefix("none")}, {Keys: Prefix(""), Limit: 25},
		{Keys: Between("", ""), Revision: revision, KeysOnly: true}, {Keys: Prefix("k/"), Descending: true, Limit: 150},
	} {
		pairs, err := collected(c.Scan(background, get).All(), -1)
		is(t, err, nil)
		equal(t, append([]Pair{}, pairs...), must(c.Do(background, get)).Pairs)
	}
}

func TestAPIAScanNeverEndsShortWithoutAnError(t *testing.T) {
	c := emptied(t)
	revision := fill(c, 100, 3)
	for _, taken := range []int{0, 10, 99} {
		for _, how := range []string{"scan", "context", "client"} {
			ctx, cancel := context.WithCancel(background)
			reader := connectedLike(t, c)
			scan := reader.Scan(ctx, Get{Keys: Prefix("k/")})
			for range taken {
				equal(t, scan.Next(), true)
			}
			map[string]func(){"scan": scan.Close, "context": cancel, "client": reader.Close}[how]()
			is(t, scan.Err(), nil)
			equal(t, scan.Next(), false)
			is(t, scan.Err(), context.Canceled)
			cancel()
		}
	}
	is(t, c.Compact(revision), nil)
	is(t, errorOf(collected(c.Scan(background, Get{Keys: Prefix("k/"), Revision: revision - 1}).All(), -1)), ErrCompacted)
	for _, get := range []Get{{Order: ByValue}, {CountOnly: true}, {Limit: -1}} {
		get.Keys = Prefix("k/")
		expectError(t, "INVALID_ARGUMENT", errorOf(collected(c.Scan(background, get).All(), -1)))
	}
}

func TestAPIAppendingToAPairChangesNoOther(t *testing.T) {
	c := emptied(t)
	fill(c, 20, 3)
	pairs := must(c.List("k/"))
	for _, pair := range pairs {
		_, _ = append(pair.Key, "xxxx"...), append(pair.Value, "xxxx"...)
	}
	equal(t, pairs, must(c.List("k/")))
}
