package main

import (
	"context"
	"sync"

	"orlop"
)

func open(engine, target string) (map[string]load, func()) {
	if engine == "embedded" {
		store := must(orlop.Start("--data-dir="+target, "--log-level=error"))
		return loadsOf(&store.Client), func() { check(store.Close()) }
	}
	client := orlop.Connect(orlop.Options{Endpoints: target})
	return loadsOf(client), client.Close
}

func loadsOf(c *orlop.Client) map[string]load {
	ctx := context.Background()
	between := func(first, end int) orlop.Keys { return orlop.Between(keyTexts[first], keyTexts[end]) }
	var session *orlop.Session
	cache := sync.OnceValue(func() *orlop.Follow { return c.Follow("bench/") })
	read := func(follow *orlop.Follow, keys orlop.Keys, t *tally) {
		for _, pair := range must(follow.View(0, -1)).Select(keys) {
			t.add(pair.Key, pair.Value)
		}
	}
	scan := func(first, end int, t *tally) {
		pairs := c.Scan(ctx, orlop.Get{Keys: between(first, end)})
		defer pairs.Close()
		for pairs.Next() {
			pair := pairs.Pair()
			t.add(pair.Key, pair.Value)
		}
		check(pairs.Err())
	}
	return map[string]load{
		"get": func(first, _ int, t *tally) {
			t.add(keys[first], must(c.Get(keyTexts[first])))
		},
		"list": func(first, end int, t *tally) {
			for _, pair := range must(c.Do(ctx, orlop.Get{Keys: between(first, end)})).Pairs {
				t.add(pair.Key, pair.Value)
			}
		},
		"scan":        scan,
		"scan_copies": scan, // a Scan has no way to borrow
		"watch": func(first, end int, t *tally) {
			watch := c.WatchContext(ctx, between(first, end), orlop.WatchOptions{Revision: 1})
			defer watch.Close()
			for goal := t.items + end - first; t.items < goal; {
				for _, event := range must(watch.Next(-1)) {
					t.add(event.Key, event.Value)
				}
			}
		},
		"follow": func(first, end int, t *tally) {
			follow := c.FollowContext(ctx, between(first, end))
			defer follow.Close()
			read(follow, orlop.Prefix(""), t)
		},
		"view_prefix": func(first, _ int, t *tally) { read(cache(), orlop.Prefix(keyTexts[first]), t) },
		"view_range":  func(first, end int, t *tally) { read(cache(), between(first, end), t) },
		"put": func(first, _ int, t *tally) {
			must(c.Put(keyTexts[first], valueTexts[first]))
			t.add(keys[first], values[first])
		},
		"put_ttl": func(first, _ int, t *tally) {
			must(c.Do(ctx, orlop.Put{Key: keyTexts[first], Value: valueTexts[first], TTL: ttl}))
			t.add(keys[first], values[first])
		},
		"create_ttl": func(first, _ int, t *tally) {
			t.addCreated(must(c.CreateWithTTL(ctx, newKey(), valueTexts[first], ttl)))
		},
		"add": func(_, _ int, t *tally) { t.addCounter(must(c.Add(ctx, counterKey, 1, 0))) },
		"txn": func(first, end int, t *tally) {
			puts := make([]orlop.Op, 0, end-first)
			for i := first; i < end; i++ {
				puts = append(puts, orlop.Put{Key: keyTexts[i], Value: valueTexts[i]})
				t.add(keys[i], values[i])
			}
			must(c.Do(ctx, orlop.Txn{Then: puts}))
		},
		"put_all": func(first, end int, t *tally) {
			pairs := make([]orlop.Pair, 0, end-first)
			for i := first; i < end; i++ {
				pairs = append(pairs, orlop.Pair{Key: keys[i], Value: values[i]})
				t.add(keys[i], values[i])
			}
			must(c.PutAll(pairs))
		},
		"lock": func(_, _ int, t *tally) {
			if session == nil {
				session = must(c.Session(ttl))
			}
			must(c.Delete(must(c.Lock(t.lock, session, 0))))
			t.items++
		},
		"elect": func(first, _ int, t *tally) {
			check(must(c.Campaign(ctx, t.lock, valueTexts[first], ttl)).Resign())
			t.items++
		},
	}
}
