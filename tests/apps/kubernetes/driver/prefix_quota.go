package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"orlop/testlib"
)

const reportCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: reports.flood.example}
spec:
  group: flood.example
  scope: Namespaced
  names: {plural: reports, kind: Report}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

const essentialObjects = `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}
---
{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: c, image: "web:1"}]}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: node-1}, spec: {holderIdentity: node-1}}
`

func (t *T) tryOrlopctl(words ...string) (string, error) {
	out, err := testlib.Command(filepath.Join(filepath.Dir(options.server), "orlopctl"),
		append([]string{"--endpoints=" + t.store.urls()}, words...)...).CombinedOutput()
	return string(out), err
}

func (t *T) setQuota(words ...string) {
	if out, err := t.tryOrlopctl(append([]string{"quota"}, words...)...); err != nil {
		t.fail("orlopctl quota %s: %v: %s", words, err, out)
	}
}

// createReports returns the errors at which its writers stopped.
func createReports(t *T, path string) []error {
	errs := make([]error, 8)
	var writers sync.WaitGroup
	for writer := range errs {
		writers.Go(func() {
			for n := 0; n < 1000 && errs[writer] == nil; n++ {
				metadata := object{"name": fmt.Sprint("r", writer, "-", n)}
				if n%2 == 0 {
					metadata["finalizers"] = []string{"flood.example/keep"}
				}
				_, errs[writer] = t.admin.create(path, object{"apiVersion": "flood.example/v1", "kind": "Report",
					"padding": strings.Repeat("x", 40<<10), "metadata": metadata})
			}
		})
	}
	writers.Wait()
	return errs
}

// floodCustomResources fills the quota of one resource, under the rule that `init --k3s` sets. Other resources, and the
// deletion of the flood, must keep working.
func floodCustomResources(t *T) {
	const rule, prefix = "/registry/*/*/", "/registry/flood.example/reports/"
	const warning = "the prefix " + prefix + " has used"
	t.setQuota("set", rule, "--bytes=25%")
	t.apply(reportCRD)
	t.kubectl("wait", "crd/reports.flood.example", "--for=condition=Established", "--timeout=60s")
	path := t.path("flood.example/v1", "reports")
	for _, err := range createReports(t, path) {
		t.wantError(err, 500, "the prefix "+prefix+" has no room")
		t.wantError(err, 500, "the quota rule "+rule+" allows")
	}
	if report, _ := t.tryOrlopctl("doctor", "--command-timeout=1m"); !strings.Contains(report, warning) {
		t.fail("doctor does not name the resource: %s", report)
	}

	t.apply(essentialObjects)
	t.mustObject(t.admin.patch(t.path("coordination.k8s.io/v1", "leases", "node-1"),
		object{"spec": object{"renewTime": "2026-01-01T00:00:00.000000Z"}}))

	deleteReports(t, path)
	left, err := t.store.keys(prefix)
	t.must(err)
	t.wantEqual("the keys that are left", len(left), 0)
	if report, _ := t.tryOrlopctl("doctor", "--command-timeout=1m"); strings.Contains(report, warning) {
		t.fail("doctor still warns: %s", report)
	}
	t.setQuota("remove", rule)
}

// deleteReports deletes their CRD. The API server only marks the reports that have a finalizer, which makes them larger.
func deleteReports(t *T, path string) {
	t.kubectl("delete", "crd/reports.flood.example", "--wait=false")
	var marked []object
	t.eventually("every report to be deleted or marked", func() string {
		marked = t.get(path).items()
		for _, report := range marked {
			if report.text("metadata.deletionTimestamp") == "" {
				return report.name() + " is not marked"
			}
		}
		return ""
	})
	for _, report := range marked {
		t.mustObject(t.admin.patch(path+"/"+report.name(), object{"metadata": object{"finalizers": nil}}))
	}
	t.gone("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/reports.flood.example")
}

// deletePodsOverQuota sets a quota that the pods of a namespace already exceed many times.
func deletePodsOverQuota(t undoTest) {
	t.namespace = "shop-2"
	t.waitPods("app=web", 2, "")
	t.setQuota("set", "/shop.example/k8s/pods/shop-2/", "--bytes=100")
	t.kubectl("delete", "pod", t.get(t.path("v1", "pods")).items()[0].name(), "--force")
	t.kubectl("delete", "pods", "--all", "--timeout=100s")
	t.kubectlFails("has no room", "run", "more", "--image=web:1")
}
