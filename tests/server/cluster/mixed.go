package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// mixed is the way from etcd to orlop without a break: a member of ours joins two of etcd 3.7.5 as a learner, is promoted, and follows
// their leader through writes at both, its own restarts and a load. Their log must still be whole: ours does not read etcd's snapshots.
func mixed(s *setup) error {
	c, err := s.newCluster(options{program: s.etcd, size: 2})
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.writeAt(c.nodes[0], "before", 20); err != nil {
		return err
	}
	ours, err := c.grow(s.orlop, true)
	if err != nil {
		return err
	}
	id, err := c.memberID(ours)
	if err != nil {
		return err
	}
	err = c.with(func(client *clientv3.Client) error {
		return patiently(func(ctx context.Context) error { _, err := client.MemberPromote(ctx, id); return err })
	}, c.nodes[0])
	if err != nil {
		return fmt.Errorf("promotion: %w", err)
	}
	for _, n := range c.nodes {
		if err := c.writeAt(n, "through "+n.name, 50); err != nil {
			return err
		}
	}
	if err := c.equalHashes(); err != nil {
		return err
	}
	l, err := c.startLoad(8, 4, 30*time.Millisecond)
	if err != nil {
		return err
	}
	return errors.Join(c.restartOurs(ours, l), l.finish())
}

func (c *cluster) restartOurs(ours *node, l *load) error {
	if err := c.leadBy(ours, false); err != nil {
		return err
	}
	if err := l.awaitWrites(200); err != nil {
		return err
	}
	ours.kill()
	if err := l.awaitWrites(100); err != nil {
		return err
	}
	if err := ours.start(); err != nil {
		return err
	}
	if err := c.writeAt(ours, "after kill -9", 50); err != nil {
		return err
	}
	if err := ours.stop(); err != nil {
		return err
	}
	if err := ours.start(); err != nil {
		return err
	}
	return c.writeAt(ours, "after a stop", 50)
}

// writeAt puts keys through one member and reads them there.
func (c *cluster) writeAt(n *node, name string, count int) error {
	return c.with(func(client *clientv3.Client) error {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		for i := range count {
			if _, err := client.Put(ctx, fmt.Sprintf("%s/%03d", name, i), name); err != nil {
				return fmt.Errorf("write %d through %s: %w", i, n.name, err)
			}
		}
		answer, err := client.Get(ctx, name+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		if answer.Count != int64(count) {
			return fmt.Errorf("%s has %d keys of %d written through it", n.name, answer.Count, count)
		}
		return nil
	}, n)
}
