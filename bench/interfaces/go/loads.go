// The loop of a load program, which bench/interfaces/sides.py describes. tests/lib/tools/clients/peers links to this file.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	distinctValues = 1000
	ttl            = 3600
)

type tally struct {
	items, sum int
	lock       string // no other thread takes it
	kept       [2][]byte
}

func (t *tally) add(key, value []byte) {
	t.items++
	t.sum += int(key[len(key)-1]) + len(value)
}

// keep is add for a copy, which the compiler must not leave out or put on the stack.
func (t *tally) keep(key, value []byte) {
	t.kept = [2][]byte{key, value}
	t.add(key, value)
}

func (t *tally) addCreated(created bool) {
	if created {
		t.items++
	}
}

func (t *tally) addCounter(value int64) {
	t.items++
	t.sum += int(value)
}

// No other run of a load program uses these keys.
var (
	counterKey = fmt.Sprint("own/", time.Now().UnixNano())
	newKeys    atomic.Int64
)

func newKey() string {
	return fmt.Sprint(counterKey, "/", newKeys.Add(1))
}

// A load makes one call for the keys from first up to end.
type load func(first, end int, t *tally)

// Each key and value is there as bytes and as a string, so that no client pays for a conversion.
var (
	keys, values         [][]byte
	keyTexts, valueTexts []string
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func makePairs(file []byte, count int) {
	size, text := len(file)/distinctValues, string(file)
	for i := 0; i <= count; i++ {
		key, at := fmt.Sprintf("bench/item-%06d", i), i%distinctValues*size
		keys, keyTexts = append(keys, []byte(key)), append(keyTexts, key)
		values, valueTexts = append(values, file[at:at+size]), append(valueTexts, text[at:at+size])
	}
}

func run(call load, size, stride, threads, calls int) (total tally) {
	var group sync.WaitGroup
	var lock sync.Mutex
	for thread := 0; thread < threads; thread++ {
		group.Add(1)
		go func(thread int) {
			defer group.Done()
			t := tally{lock: fmt.Sprint("lock/", thread)}
			for i := thread; i < calls; i += threads {
				first := i * stride % (len(keys) - size)
				call(first, first+size, &t)
			}
			lock.Lock()
			defer lock.Unlock()
			total.items += t.items
			total.sum += t.sum
		}(thread)
	}
	group.Wait()
	return total
}

func main() {
	makePairs(must(os.ReadFile(os.Args[3])), must(strconv.Atoi(os.Args[4])))
	loads, end := open(os.Args[1], os.Args[2])
	defer end()
	for {
		var name string
		var size, stride, threads, calls int
		if _, err := fmt.Scanln(&name, &size, &stride, &threads, &calls); err != nil {
			return
		}
		total := run(loads[name], size, stride, threads, calls)
		fmt.Println(total.items, total.sum)
	}
}
