// peers runs the loads of `./dev bench interfaces` on clientv3 and on bbolt.
package main

import (
	"context"
	"strconv"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const pageKeys, txnOps = 1000, 128

func open(engine, target string) (map[string]load, func()) {
	if engine == "bbolt" {
		return openBolt(target)
	}
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{target}}))
	return clientLoads(client), func() { check(client.Close()) }
}

// increment is a compare-and-swap, whose failure returns the counter for the next attempt.
func increment(ctx context.Context, c *clientv3.Client) int64 {
	found := must(c.Get(ctx, counterKey)).Kvs
	for {
		var value, revision int64
		if len(found) > 0 {
			value, revision = must(strconv.ParseInt(string(found[0].Value), 10, 64)), found[0].ModRevision
		}
		unchanged := clientv3.Compare(clientv3.ModRevision(counterKey), "=", revision)
		put := clientv3.OpPut(counterKey, strconv.FormatInt(value+1, 10))
		swap := must(c.Txn(ctx).If(unchanged).Then(put).Else(clientv3.OpGet(counterKey)).Commit())
		if swap.Succeeded {
			return value + 1
		}
		found = swap.Responses[0].GetResponseRange().Kvs
	}
}

func clientLoads(c *clientv3.Client) map[string]load {
	ctx := context.Background()
	get := func(t *tally, key string, options ...clientv3.OpOption) *clientv3.GetResponse {
		response := must(c.Get(ctx, key, options...))
		for _, pair := range response.Kvs {
			t.add(pair.Key, pair.Value)
		}
		return response
	}
	txn := func(first, end int, t *tally) {
		puts := make([]clientv3.Op, 0, end-first)
		for i := first; i < end; i++ {
			puts = append(puts, clientv3.OpPut(keyTexts[i], valueTexts[i]))
			t.add(keys[i], values[i])
		}
		must(c.Txn(ctx).Then(puts...).Commit())
	}
	var session *concurrency.Session
	return map[string]load{
		"get":  func(first, _ int, t *tally) { get(t, keyTexts[first]) },
		"list": func(first, end int, t *tally) { get(t, keyTexts[first], clientv3.WithRange(keyTexts[end])) },
		"scan": func(first, end int, t *tally) {
			until, limit := clientv3.WithRange(keyTexts[end]), clientv3.WithLimit(pageKeys)
			page := get(t, keyTexts[first], until, limit)
			for revision := clientv3.WithRev(page.Header.Revision); page.More; {
				page = get(t, string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", until, limit, revision)
			}
		},
		"watch": func(first, end int, t *tally) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			watch := c.Watch(ctx, keyTexts[first], clientv3.WithRange(keyTexts[end]), clientv3.WithRev(1))
			for goal := t.items + end - first; t.items < goal; {
				response := <-watch
				check(response.Err())
				for _, event := range response.Events {
					t.add(event.Kv.Key, event.Kv.Value)
				}
			}
		},
		"follow": func(first, end int, t *tally) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			until := clientv3.WithRange(keyTexts[end])
			next := clientv3.WithRev(get(t, keyTexts[first], until).Header.Revision + 1)
			created := <-c.Watch(ctx, keyTexts[first], until, next, clientv3.WithCreatedNotify())
			check(created.Err())
		},
		"put": func(first, _ int, t *tally) {
			must(c.Put(ctx, keyTexts[first], valueTexts[first]))
			t.add(keys[first], values[first])
		},
		"put_ttl": func(first, _ int, t *tally) {
			must(c.Put(ctx, keyTexts[first], valueTexts[first], clientv3.WithLease(must(c.Grant(ctx, ttl)).ID)))
			t.add(keys[first], values[first])
		},
		"create_ttl": func(first, _ int, t *tally) {
			key := newKey()
			missing := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
			put := clientv3.OpPut(key, valueTexts[first], clientv3.WithLease(must(c.Grant(ctx, ttl)).ID))
			t.addCreated(must(c.Txn(ctx).If(missing).Then(put).Commit()).Succeeded)
		},
		"add": func(_, _ int, t *tally) { t.addCounter(increment(ctx, c)) },
		"txn": txn,
		"put_all": func(first, end int, t *tally) {
			for ; first < end; first += txnOps {
				txn(first, min(first+txnOps, end), t)
			}
		},
		"lock": func(_, _ int, t *tally) {
			if session == nil {
				session = must(concurrency.NewSession(c, concurrency.WithTTL(ttl)))
			}
			mutex := concurrency.NewMutex(session, t.lock)
			check(mutex.Lock(ctx))
			check(mutex.Unlock(ctx))
			t.items++
		},
		"elect": func(first, _ int, t *tally) {
			own := must(concurrency.NewSession(c, concurrency.WithTTL(ttl)))
			election := concurrency.NewElection(own, t.lock)
			check(election.Campaign(ctx, valueTexts[first]))
			check(election.Resign(ctx))
			check(own.Close())
			t.items++
		},
	}
}
