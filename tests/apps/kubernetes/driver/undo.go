package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"orlop/testlib"
)

const undoPrefix = "/shop.example/k8s"

const undoCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

// The name of the namespace, and the UID of its widget.
const undoObjects = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, image: "web:1"}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: taken}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {word: swordfish}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}, imagePullSecrets: [{name: password}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: owned, ownerReferences: [{apiVersion: example.com/v1, kind: Widget, name: first, uid: %[2]s}]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /none}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {volumeName: %[1]s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`

type undoTest struct {
	*T
	target       string
	keepsHistory bool
}

func (t undoTest) fill(namespace string) {
	t.namespace = namespace
	t.makeNamespace()
	widget := t.mustObject(t.admin.create(t.path("example.com/v1", "widgets"),
		object{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": object{"name": "first"}}))
	t.apply(fmt.Sprintf(undoObjects, namespace, widget.text("metadata.uid")))
	t.waitPods("app=web", 2, "")
	t.field(t.path("v1", "persistentvolumeclaims", "data"), "status.phase", "Bound")
}

// fields lists one metadata field of the objects that must survive in a namespace.
func (t undoTest) fields(namespace, field string, more ...string) string {
	t.namespace = namespace
	format := "-o=jsonpath={range .items[*]}{.kind}/{.metadata.name}={.metadata." + field + "} {end}"
	return t.kubectl(append([]string{"get", format, "namespace/" + namespace, "deployment/web", "service/web", "secret/password",
		"serviceaccount/default", "configmap/owned", "widget/first", "pvc/data"}, more...)...)
}

// undo waits until the cluster's own history has lost the deletion, and runs the command.
func (t undoTest) undo(flags ...string) string {
	revision := t.get("/api/v1/namespaces").version()
	t.eventually("a compaction", func() string {
		t.store.etcdctl("put", "tick", "")
		if compacted, err := t.store.compacted(revision); !compacted {
			return fmt.Sprint("the revision can be read: ", err)
		}
		return ""
	})
	out, err := testlib.Command(filepath.Join(filepath.Dir(options.server), "orlopctl"), append([]string{"restore", "--yes",
		"--endpoints=" + t.store.urls(), "--backup-target=" + t.target}, flags...)...).CombinedOutput()
	if incomplete := strings.Contains(string(out), "! left out "); (err != nil) != incomplete {
		t.fail("orlopctl restore %s: %v: %s", flags, err, out)
	}
	return string(out)
}

func (t undoTest) start(encryption string) {
	t.must(os.Mkdir(strings.TrimPrefix(t.target, "file://"), 0o700))
	store := newDatastore(t.own, nil, 1)
	store.members[0].args = append(store.members[0].args, "--backup-target="+t.target)
	t.startOn(store, encryption)
}

func (t undoTest) startOn(store *datastore, encryption string) {
	bin, err := build("controlplane")
	t.must(err)
	t.cluster, err = newCluster(t.own, bin, store)
	t.must(err)
	t.encrypted, t.sharesRevisions = true, true
	t.must(writeFile(t.file("encryption.yaml"), strings.Replace(encryptionConfig, "[secrets]", encryption, 1)))
	t.must(store.start())
	compaction := "--etcd-compaction-interval=3s"
	if t.keepsHistory {
		compaction = "--etcd-compaction-interval=0"
	}
	t.must(t.startAPIServerOn(append(t.apiserverArgs(), "--etcd-prefix="+undoPrefix, compaction)))
	t.must(t.startControllers())
	t.kubelets, err = startKubelets(t.admin, nodeNames...)
	t.must(err)
	t.namespace = "default"
	t.apply(undoCRD)
	t.kubectl("wait", "crd/widgets.example.com", "--for=condition=Established", "--timeout=60s")
}

func (t undoTest) undoNamespace(readable bool) {
	uids, others := t.fields("shop", "uid"), t.fields("shop-2", "resourceVersion")
	t.namespace = "shop"
	replicaSet := t.get(t.path("apps/v1", "replicasets")).items()[0].text("metadata.uid")
	address := t.get(t.path("v1", "services", "taken")).text("spec.clusterIP")
	t.kubectl("delete", "namespace", "shop", "--timeout=120s")
	if readable {
		t.kubectl("-n", "default", "create", "service", "clusterip", "heir", "--tcp=80", "--clusterip="+address)
	}

	out := t.undo("--namespace=shop")
	t.wantEqual("whether it names the address that was given away", strings.Contains(out, address+" was given to"), readable)
	t.wantEqual("the UIDs", t.fields("shop", "uid"), uids)
	t.waitPods("app=web", 2, "")
	t.wantEqual("the ReplicaSet's UID", t.get(t.path("apps/v1", "replicasets")).items()[0].text("metadata.uid"), replicaSet)
	t.wantEqual("the Secret", t.get(t.path("v1", "secrets", "password")).text("data.word"), "c3dvcmRmaXNo")
	t.field("/api/v1/persistentvolumes/shop", "status.phase", "Bound")
	t.field("/apis/networking.k8s.io/v1/ipaddresses/"+t.get(t.path("v1", "services", "web")).text("spec.clusterIP"),
		"spec.parentRef.namespace", "shop")
	t.wantEqual("the versions in the other namespace", t.fields("shop-2", "resourceVersion"), others)
}

func (t undoTest) undoCRD(readable bool) {
	uids := func() string { return t.fields("shop", "uid", "crd/widgets.example.com") + t.fields("shop-2", "uid") }
	before := uids()
	t.kubectl("delete", "crd", "widgets.example.com", "--timeout=120s")
	t.gone(t.path("v1", "configmaps", "owned"))
	out := t.undo("--crd=widgets.example.com")
	for _, line := range strings.Split(out, "\n") {
		if key, _, listed := strings.Cut(line, ": it was deleted too"); listed && !readable {
			t.undo(strings.TrimPrefix(key, "! left out "), "--only-missing", "--rev="+regexp.MustCompile(`from revision (\d+)`).FindStringSubmatch(out)[1])
		}
	}
	t.field(t.path("example.com/v1", "widgets", "first"), "metadata.name", "first")
	t.wantEqual("the UIDs", uids(), before)
}

// undoStuck cancels a deletion that a finalizer holds up. The widget now owns the Deployment, so there are three generations.
func (t undoTest) undoStuck() {
	widget := t.get(t.path("example.com/v1", "widgets", "first"))
	t.mustObject(t.admin.patch(t.path("apps/v1", "deployments", "web"), object{"metadata": object{"ownerReferences": []object{
		{"apiVersion": "example.com/v1", "kind": "Widget", "name": "first", "uid": widget.text("metadata.uid")}}}}))
	t.mustObject(t.admin.patch(t.path("v1", "secrets", "password"), object{"metadata": object{"finalizers": []string{"example.com/hold"}}}))
	uids := t.fields("shop", "uid")
	t.kubectl("delete", "namespace", "shop", "--wait=false")
	t.gone(t.path("apps/v1", "deployments", "web"))
	t.gone(t.path("v1", "persistentvolumeclaims", "data"))

	t.undo("--namespace=shop", "--overwrite")
	t.waitPods("app=web", 2, "")
	t.wantEqual("the UIDs", t.fields("shop", "uid"), uids)
	t.wantEqual("the namespace's phase", t.get("/api/v1/namespaces/shop").text("status.phase"), "Active")
	t.wantEqual("the Secret's deletion", t.get(t.path("v1", "secrets", "password")).text("metadata.deletionTimestamp"), "")
}

// runUndo runs its steps while the controllers run. No process may end meanwhile.
func runUndo(plain *T, encryption string, steps func(undoTest)) {
	t := undoTest{T: plain, target: "file://" + filepath.Join(plain.own, "backup")}
	defer func() { t.cluster.stop() }()
	t.start(encryption)
	t.fill("shop-2")
	t.fill("shop")
	steps(t)
	t.namespace = "shop"
	t.kubectl("rollout", "status", "deployment/web", "--timeout=100s")
	t.must(t.check())
}

func testUndo(t *T) {
	runUndo(t, "[secrets]", func(t undoTest) { t.undoNamespace(true); t.undoCRD(true); deletePodsOverQuota(t) })
}

func testUndoAllEncrypted(t *T) {
	runUndo(t, `["*.*"]`, func(t undoTest) { t.undoNamespace(false); t.undoCRD(false); deletePodsOverQuota(t) })
}

func testUndoStuck(t *T) { runUndo(t, "[secrets]", undoTest.undoStuck) }
