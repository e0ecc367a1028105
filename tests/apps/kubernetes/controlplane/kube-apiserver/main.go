// The real kube-apiserver with one more setting.
//
// kube-apiserver can compare each of its watch caches with the store, but only every five minutes,
// and no flag changes that. A test that lasts minutes needs it every few seconds, so this program sets
// the period from KUBE_WATCHCACHE_CONSISTENCY_PERIOD and is the stock server otherwise.
package main

import (
	"fmt"
	"os"
	"time"
	_ "time/tzdata" // CronJobs name time zones; a test machine may have no zone files

	"k8s.io/apiserver/pkg/storage/cacher/consistency"
	"k8s.io/component-base/cli"
	_ "k8s.io/component-base/logs/json/register"
	_ "k8s.io/component-base/metrics/prometheus/clientgo"
	_ "k8s.io/component-base/metrics/prometheus/version"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
)

func main() {
	if text := os.Getenv("KUBE_WATCHCACHE_CONSISTENCY_PERIOD"); text != "" {
		period, err := time.ParseDuration(text)
		if err != nil || period <= 0 {
			fmt.Fprintf(os.Stderr, "KUBE_WATCHCACHE_CONSISTENCY_PERIOD: %q is not a period\n", text)
			os.Exit(2)
		}
		consistency.CheckPeriod = period
	}
	os.Exit(cli.Run(app.NewAPIServerCommand()))
}
