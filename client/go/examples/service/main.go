// One node of a cluster: service NAME DIR PEERS [FLAG...]. tests/client/service_life.py runs it, and describes its commands.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"orlop"
)

func execute(ctx context.Context, store *orlop.Store, command string) error {
	switch command {
	case "put":
		_, err := store.PutContext(ctx, "k", "v")
		return err
	case "token":
		lease, err := store.Grant(ctx, 3600)
		if err == nil {
			_, err = store.PutWith("token", "v", lease)
		}
		return err
	case "problems":
		for _, problem := range store.Problems() {
			fmt.Printf("[%s|%s|%s|%d] ", problem.Code, problem.Text, problem.Advice, problem.Level)
		}
		return nil
	case "members":
		members, err := store.Members(ctx)
		for _, member := range members {
			fmt.Printf("%s=%d ", member.Name, member.ID)
		}
		return err
	}
	id, err := strconv.ParseUint(command, 10, 64)
	if err != nil {
		return err
	}
	return store.RemoveMember(ctx, id)
}

func start(name, directory, peers string, flags []string) (*orlop.Store, error) {
	options := orlop.ServerOptions{Name: name, DataDir: directory, Peers: map[string]string{}, Flags: flags}
	for peer := range strings.SplitSeq(peers, ",") {
		if name, url, found := strings.Cut(peer, "="); found {
			options.Peers[name] = url
		}
	}
	options.Log = func(level orlop.Level, line string) {
		if level == orlop.LevelInfo {
			log.Println("info", line)
		}
	}
	return orlop.StartWith(options)
}

func main() {
	log.SetFlags(0)
	store, err := start(os.Args[1], os.Args[2], os.Args[3], os.Args[4:])
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	go func() {
		if <-store.Done(); errors.Is(store.Err(), orlop.ErrFailed) {
			log.Println("failed", store.Err())
		}
	}()
	if err := store.Wait(context.Background()); err != nil {
		log.Fatal(err)
	}
	fmt.Println(store.Endpoint())
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if err := execute(context.Background(), store, input.Text()); errors.Is(err, orlop.ErrDiskFull) {
			fmt.Println("disk full")
		} else if status, ok := errors.AsType[*orlop.Error](err); ok {
			fmt.Println(status.Reason(), status.Text)
		} else if err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("ok")
		}
	}
}
