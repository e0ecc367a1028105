package main

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"time"

	bolt "go.etcd.io/bbolt"
)

var pairsBucket, expiryBucket = []byte("pairs"), []byte("expiry")

func putExpiring(tx *bolt.Tx, key, value []byte) error {
	expiry := binary.BigEndian.AppendUint64(nil, uint64(time.Now().Unix()+ttl))
	check(tx.Bucket(expiryBucket).Put(append(expiry, key...), nil))
	return tx.Bucket(pairsBucket).Put(key, value)
}

// bbolt's bytes are valid only during their transaction, so a get, a list and scan_copies copy them. A scan does not.
func openBolt(path string) (map[string]load, func()) {
	db := must(bolt.Open(path, 0o600, nil))
	check(db.Update(func(tx *bolt.Tx) error {
		must(tx.CreateBucketIfNotExists(pairsBucket))
		must(tx.CreateBucketIfNotExists(expiryBucket))
		return nil
	}))
	visit := func(first, end int, each func(key, value []byte)) {
		check(db.View(func(tx *bolt.Tx) error {
			cursor := tx.Bucket(pairsBucket).Cursor()
			for key, value := cursor.Seek(keys[first]); key != nil && bytes.Compare(key, keys[end]) < 0; key, value = cursor.Next() {
				each(key, value)
			}
			return nil
		}))
	}
	write := func(first, end int, t *tally) {
		check(db.Update(func(tx *bolt.Tx) error {
			bucket := tx.Bucket(pairsBucket)
			for i := first; i < end; i++ {
				check(bucket.Put(keys[i], values[i]))
				t.add(keys[i], values[i])
			}
			return nil
		}))
	}
	return map[string]load{
		"get": func(first, _ int, t *tally) {
			var value []byte
			check(db.View(func(tx *bolt.Tx) error {
				value = bytes.Clone(tx.Bucket(pairsBucket).Get(keys[first]))
				return nil
			}))
			t.add(keys[first], value)
		},
		"list": func(first, end int, t *tally) {
			var pairs [][2][]byte
			visit(first, end, func(key, value []byte) { pairs = append(pairs, [2][]byte{bytes.Clone(key), bytes.Clone(value)}) })
			for _, pair := range pairs {
				t.add(pair[0], pair[1])
			}
		},
		"scan": func(first, end int, t *tally) { visit(first, end, t.add) },
		"scan_copies": func(first, end int, t *tally) {
			visit(first, end, func(key, value []byte) { t.keep(bytes.Clone(key), bytes.Clone(value)) })
		},
		"put": write,
		"txn": write,
		"put_ttl": func(first, _ int, t *tally) {
			check(db.Update(func(tx *bolt.Tx) error { return putExpiring(tx, keys[first], values[first]) }))
			t.add(keys[first], values[first])
		},
		"create_ttl": func(first, _ int, t *tally) {
			key := []byte(newKey())
			check(db.Update(func(tx *bolt.Tx) error {
				if tx.Bucket(pairsBucket).Get(key) != nil {
					return nil
				}
				t.items++
				return putExpiring(tx, key, values[first])
			}))
		},
		"add": func(_, _ int, t *tally) {
			check(db.Update(func(tx *bolt.Tx) error {
				bucket, value := tx.Bucket(pairsBucket), int64(1)
				if old := bucket.Get([]byte(counterKey)); old != nil {
					value += must(strconv.ParseInt(string(old), 10, 64))
				}
				t.addCounter(value)
				return bucket.Put([]byte(counterKey), strconv.AppendInt(nil, value, 10))
			}))
		},
	}, func() { check(db.Close()) }
}
