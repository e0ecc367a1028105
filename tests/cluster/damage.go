package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"orlop/tests/member"
)

const (
	ballastValues = 140 // more than the block cache holds, and more than a segment of the log, so that the log is trimmed
	ballastBytes  = 500 << 10
	repairLimit   = 3 * time.Minute
	foundLine     = "the database is corrupt"
	repairedLine  = "replaced the corrupt database"
)

// damagedTables flips bits in the tables of a follower that is down, then of the leader while it runs; clients go on. Each must find
// out, get tables from another and come back by itself.
func damagedTables(s *setup) error {
	c, err := s.newCluster(options{size: 3, flags: []string{"--snapshot-count=10", "--snapshot-catchup-entries=5"}})
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.writeBallast(); err != nil {
		return err
	}
	leader, err := c.leader()
	if err != nil {
		return err
	}
	l, err := c.startLoad(16, 4, 60*time.Millisecond)
	if err != nil {
		return err
	}
	if err = c.damageStopped(c.followers(leader)[0]); err == nil {
		err = c.damageRunning(leader)
	}
	if err = errors.Join(err, l.finish()); err != nil {
		return err
	}
	fmt.Println(" ", l.summary())
	return nil
}

// writeBallast puts values that do not compress.
func (c *cluster) writeBallast() error {
	return c.with(func(client *clientv3.Client) error {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		value := make([]byte, ballastBytes)
		for i := range ballastValues {
			c.s.random.Read(value)
			_, err := client.Put(ctx, fmt.Sprintf("ballast/%04d", i), string(value))
			for err != nil && ctx.Err() == nil { // a busy disk
				_, err = client.Put(ctx, fmt.Sprintf("ballast/%04d", i), string(value))
			}
			if err != nil {
				return fmt.Errorf("ballast: %w", err)
			}
		}
		return nil
	})
}

func (n *node) damage() error {
	file, err := member.LargestFile(filepath.Join(n.dir, "member", "kv"), ".sst")
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err == nil {
		err = member.FlipBit(file, info.Size()/2)
	}
	if errors.Is(err, os.ErrNotExist) { // compacted away in this moment
		return n.damage()
	}
	return err
}

func (c *cluster) damageStopped(n *node) error {
	if err := n.stop(); err != nil {
		return err
	}
	if err := n.damage(); err != nil {
		return err
	}
	if err := n.start(); err != nil {
		return err
	}
	return c.readUntilRepaired(n)
}

func (c *cluster) damageRunning(n *node) error {
	if err := n.damage(); err != nil {
		return err
	}
	return c.readUntilRepaired(n)
}

// readUntilRepaired reads all that a member has: nobody else looks at old blocks. What it finds may be gone with the next compaction;
// then there is new damage.
func (c *cluster) readUntilRepaired(n *node) error {
	deadline := time.Now().Add(repairLimit)
	for !strings.Contains(n.process.LogText(), repairedLine) {
		if !n.isRunning() || time.Now().After(deadline) {
			return fmt.Errorf("%s (running: %v) has not replaced its damaged tables within %v; its log ends:\n%s", n.name, n.isRunning(),
				repairLimit, n.process.LogText())
		}
		err := c.with(func(client *clientv3.Client) error { return readAll(client, n) }, n)
		if err == nil && !strings.Contains(n.process.LogText(), foundLine) {
			err = n.damage()
		} else if !errors.Is(err, errLost) {
			err = nil // as it should be
		}
		if err != nil {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
	return c.with(func(client *clientv3.Client) error { return patientlyWrite(client, recovery) }, n)
}

var errLost = errors.New("a value is missing or changed")

func readAll(client *clientv3.Client, n *node) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for i := range ballastValues {
		answer, err := client.Get(ctx, fmt.Sprintf("ballast/%04d", i), clientv3.WithSerializable())
		if err != nil {
			return err
		}
		if len(answer.Kvs) != 1 || len(answer.Kvs[0].Value) != ballastBytes {
			return fmt.Errorf("%w: %s, number %d", errLost, n.name, i)
		}
	}
	_, err := client.HashKV(ctx, n.clientURL(), 0)
	return err
}
