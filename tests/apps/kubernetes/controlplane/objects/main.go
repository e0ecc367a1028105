// Command objects is the reference for orlopctl's decoder: it uses the types of k8s.io themselves.
//
//	objects random SEED   prints random objects of every kind, for `orlopctl load`
//	objects decode        reads what `orlopctl dump` prints, and prints each value as JSON
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/randfill"
)

type pair struct {
	Key    string `json:"key"`
	Text   string `json:"value,omitempty"`
	Binary []byte `json:"value_base64,omitempty"`
}

var (
	codec = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
	out   = json.NewEncoder(os.Stdout)
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func randomTime(c randfill.Continue) time.Time {
	if c.Intn(4) == 0 {
		return time.Time{}
	}
	return time.Unix(c.Int63n(1<<33)-1<<31, c.Int63n(1e9))
}

func randomJSON(c randfill.Continue) []byte {
	text, err := json.Marshal(map[string]any{"f:" + c.String(0): []any{c.Int63(), c.Float64(), nil, map[string]any{}}})
	check(err)
	return text
}

// Zero is a frequent value, because omitempty and pointers treat it differently.
var fillers = []any{
	func(n *int32, c randfill.Continue) { *n = int32(c.Uint32()) * int32(c.Intn(2)) },
	func(n *int64, c randfill.Continue) { *n = int64(c.Uint64()) * int64(c.Intn(2)) },
	func(s *string, c randfill.Continue) {
		*s = []string{"", c.String(0), "a\"\\\n\x00\x1b<\u202e😀"}[c.Intn(3)]
	},
	func(t *metav1.Time, c randfill.Continue) { t.Time = randomTime(c) },
	func(t *metav1.MicroTime, c randfill.Continue) { t.Time = randomTime(c) },
	func(q *resource.Quantity, c randfill.Continue) {
		*q = resource.MustParse(strconv.Itoa(c.Intn(3000)) + []string{"", "m", "Mi", "G"}[c.Intn(4)])
	},
	func(v *intstr.IntOrString, c randfill.Continue) {
		*v = []intstr.IntOrString{{}, intstr.FromInt32(int32(c.Uint32())), intstr.FromString(c.String(0))}[c.Intn(3)]
	},
	func(r *runtime.RawExtension, c randfill.Continue) { r.Raw = [][]byte{nil, randomJSON(c)}[c.Intn(2)] },
	func(f *metav1.FieldsV1, c randfill.Continue) { check(f.UnmarshalJSON(randomJSON(c))) },
}

func printRandom(seed int64) {
	kinds := slices.SortedFunc(maps.Keys(scheme.Scheme.AllKnownTypes()), func(a, b schema.GroupVersionKind) int {
		return strings.Compare(a.String(), b.String())
	})
	for i, nilChance := range []float64{0, 0.2, 0.5, 0.8, 1} { // from every field to none
		filler := randfill.NewWithSeed(seed+int64(i)).NilChance(nilChance).NumElements(1-i%2, 1+i%3).MaxDepth(30).Funcs(fillers...)
		for _, kind := range kinds {
			object, err := scheme.Scheme.New(kind)
			check(err)
			if _, ok := object.(metav1.Object); !ok {
				continue
			}
			var stored bytes.Buffer
			filler.Fill(object)
			object.GetObjectKind().SetGroupVersionKind(kind)
			check(codec.Encode(object, &stored))
			check(out.Encode(pair{Key: fmt.Sprintf("/random/%s/%s/%d", kind.GroupVersion(), kind.Kind, i), Binary: stored.Bytes()}))
		}
	}
}

func printDecoded() {
	for in := json.NewDecoder(os.Stdin); ; {
		var p pair
		err := in.Decode(&p)
		if err == io.EOF {
			return
		}
		check(err)
		if p.Binary == nil { // custom resources, CRDs and APIServices are stored as JSON
			check(out.Encode(json.RawMessage(p.Text)))
			continue
		}
		object, _, err := codec.Decode(p.Binary, nil, nil)
		check(err)
		check(out.Encode(object))
	}
}

func main() {
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "random":
		seed, err := strconv.ParseInt(args[1], 10, 64)
		check(err)
		printRandom(seed)
	case len(args) == 1 && args[0] == "decode":
		printDecoded()
	default:
		log.Fatal("usage: objects random SEED | objects decode")
	}
}
