package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orlop/testlib"
	"orlop/testlib/suite"
)

// The resources that the search looks at, by their place in the store.
var randomResources = map[string][2]string{
	"deployments":            {"apps/v1", "deployments"},
	"replicasets":            {"apps/v1", "replicasets"},
	"statefulsets":           {"apps/v1", "statefulsets"},
	"controllerrevisions":    {"apps/v1", "controllerrevisions"},
	"pods":                   {"v1", "pods"},
	"configmaps":             {"v1", "configmaps"},
	"persistentvolumeclaims": {"v1", "persistentvolumeclaims"},
	"services/specs":         {"v1", "services"},
	"example.com/widgets":    {"example.com/v1", "widgets"},
}

// The objects that it edits, deletes and creates, as resource and name.
var randomObjects = [][2]string{
	{"deployments", "web"}, {"statefulsets", "db"}, {"example.com/widgets", "a"}, {"example.com/widgets", "b"},
	{"configmaps", "of-a"}, {"configmaps", "of-b"}, {"services/specs", "x"}, {"services/specs", "y"},
}

type undoSearch struct {
	undoTest
	random *rand.Rand
	serial int
	story  []string
}

type planLine struct {
	Type, Fate    string
	Before, After struct{ Key string }
}

// clusterState has the objects of the namespace by their keys.
type clusterState map[string]object

func (s *undoSearch) key(resource, name string) string {
	return undoPrefix + "/" + resource + "/" + s.namespace + "/" + name
}

func (s *undoSearch) url(resource string, names ...string) string {
	return s.path(randomResources[resource][0], randomResources[resource][1], names...)
}

func (s *undoSearch) broken(format string, args ...any) {
	s.fail("%s, with seed %d, after:\n%s", fmt.Sprintf(format, args...), suite.Seed(), strings.Join(s.story, "\n"))
}

func (s *undoSearch) read() clusterState {
	state := clusterState{}
	for resource := range randomResources {
		for _, o := range s.get(s.url(resource)).items() {
			state[s.key(resource, o.name())] = o
		}
	}
	return state
}

// unsettled names an object that the controllers still have to remove.
func (state clusterState) unsettled() string {
	uids := map[string]bool{}
	for _, o := range state {
		uids[o.text("metadata.uid")] = true
	}
	for key, o := range state {
		for _, owner := range o.list("metadata.ownerReferences") {
			if !uids[owner.text("uid")] {
				return key + " lacks its owner " + owner.text("name")
			}
		}
		if o.text("metadata.deletionTimestamp") != "" {
			return key + " is being deleted"
		}
	}
	return ""
}

// settled waits until every owner exists, and the controllers write no more.
func (s *undoSearch) settled() clusterState {
	var state clusterState
	err := testlib.UntilWithin(s.patience, "the controllers", func() error {
		earlier := s.read()
		time.Sleep(500 * time.Millisecond)
		state = s.read()
		if why := state.unsettled(); why != "" {
			return fmt.Errorf("%s", why)
		}
		return testlib.Holds(maps.EqualFunc(earlier, state, func(a, b object) bool { return a.version() == b.version() }), "they still write")
	})
	if err != nil {
		s.broken("%v", err)
	}
	return state
}

// freeNodePort asks the Services, because the API server notices a restored port only in its next repair.
func (s *undoSearch) freeNodePort() int {
	ports := []int{30080, 30081, 30082}
	for _, service := range s.get(s.url("services/specs")).items() {
		ports = slices.DeleteFunc(ports, func(port int) bool { return port == service.number("spec.ports.0.nodePort") })
	}
	return ports[s.random.Intn(len(ports))]
}

// content is a new state of an object, and a merge patch to it.
func (s *undoSearch) content(resource, name string) object {
	s.serial++
	labels := object{"app": name}
	workload := object{"selector": object{"matchLabels": labels}, "template": object{"metadata": object{"labels": labels},
		"spec": object{"terminationGracePeriodSeconds": 0, "containers": []object{{"name": "c", "image": fmt.Sprint("app:", s.serial)}}}}}
	switch resource {
	case "deployments":
		return object{"kind": "Deployment", "spec": workload}
	case "statefulsets":
		workload["persistentVolumeClaimRetentionPolicy"] = object{"whenDeleted": "Delete"}
		workload["volumeClaimTemplates"] = []object{{"metadata": object{"name": "data"},
			"spec": object{"accessModes": []string{"ReadWriteOnce"}, "resources": object{"requests": object{"storage": "1Gi"}}}}}
		return object{"kind": "StatefulSet", "spec": workload}
	case "services/specs":
		return object{"kind": "Service", "spec": object{"type": "NodePort", "ports": []object{{"port": 80, "nodePort": s.freeNodePort()}}}}
	case "configmaps":
		return object{"kind": "ConfigMap", "data": object{"serial": fmt.Sprint(s.serial)}}
	}
	return object{"kind": "Widget", "spec": object{"serial": s.serial}, "status": object{"serial": s.serial}}
}

// tolerate accepts the refusals that a random change can meet: a missing object, an existing one, or a port in use.
func (s *undoSearch) tolerate(_ object, err error) {
	if code := codeOf(err); err != nil && code != 404 && code != 409 && code != 422 {
		s.broken("%v", err)
	}
}

func (s *undoSearch) create(resource, name string) {
	o, metadata := s.content(resource, name), object{"name": name}
	if widget, isOwned := strings.CutPrefix(name, "of-"); isOwned {
		if owner, err := s.admin.get(s.url("example.com/widgets", widget)); err == nil {
			metadata["ownerReferences"] = []object{{"apiVersion": "example.com/v1", "kind": "Widget", "name": widget, "uid": owner.text("metadata.uid")}}
		}
	}
	o["apiVersion"], o["metadata"] = randomResources[resource][0], metadata
	s.tolerate(s.admin.create(s.url(resource), o))
}

func (s *undoSearch) change(resource, name string) {
	how := []string{"edit", "edit", "delete", "create again", "orphan and create again"}[s.random.Intn(5)]
	s.story = append(s.story, how+" "+s.key(resource, name))
	if how == "edit" {
		s.tolerate(s.admin.patch(s.url(resource, name), s.content(resource, name)))
	} else {
		policy := map[bool]string{true: "Orphan", false: "Background"}[strings.HasPrefix(how, "orphan")]
		s.tolerate(s.admin.delete(s.url(resource, name) + "?propagationPolicy=" + policy))
		s.gone(s.url(resource, name))
	}
	if how != "delete" {
		s.create(resource, name)
	}
}

// restore returns the plan, and whether the command has succeeded.
func (s *undoSearch) restore(words ...string) (plan []planLine, succeeded bool) {
	var messages strings.Builder
	cmd := testlib.Command(filepath.Join(filepath.Dir(options.server), "orlopctl"),
		append([]string{"restore", "-w=jsonl", "--endpoints=" + s.store.urls()}, words...)...)
	cmd.Stderr = &messages
	out, _ := cmd.Output()
	s.story = append(s.story, fmt.Sprintf("restore %s: %s", words, messages.String()))
	for _, text := range strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }) {
		var line planLine
		s.must(json.Unmarshal([]byte(text), &line))
		plan = append(plan, line)
	}
	if status := cmd.ProcessState.ExitCode(); status != 0 && status != 1 {
		s.broken("the status is %d", status)
	}
	return plan, cmd.ProcessState.Success()
}

func isMadeByControllers(key string) bool {
	return slices.ContainsFunc([]string{"/pods/", "/replicasets/", "/controllerrevisions/"}, func(part string) bool { return strings.Contains(key, part) })
}

// checkSurvivors notices the work of the garbage collector: only the plan may remove an object, and what it writes stays.
func (s *undoSearch) checkSurvivors(before, after clusterState, plan []planLine) {
	planned := map[string]bool{}
	for _, line := range plan {
		if line.Fate != "write" {
			continue
		}
		planned[line.Before.Key] = true
		if key := line.After.Key; key != "" && !isMadeByControllers(key) && after[key] == nil && strings.Contains(key, "/"+s.namespace+"/") {
			s.broken("%s was written, and is gone", key)
		}
	}
	for key, o := range before {
		if !planned[key] && !isMadeByControllers(key) && after[key].text("metadata.uid") != o.text("metadata.uid") {
			s.broken("%s was in no plan, and is gone", key)
		}
	}
}

func (s *undoSearch) checkAddressesAndGenerations(before, after clusterState) {
	holders := map[string]string{}
	for key, o := range after {
		if strings.Contains(key, "/services/") {
			for _, address := range []string{o.text("spec.clusterIP"), fmt.Sprint(o.at("spec.ports.0.nodePort"))} {
				if holders[address] != "" {
					s.broken("%s and %s share %s", key, holders[address], address)
				}
				holders[address] = key
			}
		}
		old := before[key]
		if old.text("metadata.uid") == o.text("metadata.uid") && old.number("metadata.generation") > 0 &&
			fmt.Sprint(old.at("spec")) != fmt.Sprint(o.at("spec")) && o.number("metadata.generation") <= old.number("metadata.generation") {
			s.broken("the spec of %s has changed, but not its generation", key)
		}
	}
}

// round damages some objects, and undoes one of them through one form of the command. It returns the fates in the plan.
func (s *undoSearch) round(form int, points []string) (fates []string) {
	var victim [2]string
	for range 3 {
		victim = randomObjects[s.random.Intn(len(randomObjects))]
		s.change(victim[0], victim[1])
	}
	before := s.settled()
	words := [][]string{{s.key(victim[0], victim[1])}, {s.key(victim[0], ""), "--prefix"}, {"--namespace=" + s.namespace},
		{"--crd=widgets.example.com"}}[form]
	words = append(words, "--rev="+points[max(0, len(points)-1-s.random.Intn(2))])
	if s.random.Intn(3) > 0 {
		words = append(words, "--overwrite")
	}
	_, wouldSucceed := s.restore(append(words, "--dry-run")...)
	plan, succeeded := s.restore(append(words, "--yes")...)
	if succeeded != wouldSucceed && !strings.Contains(s.story[len(s.story)-1], "meanwhile") {
		s.broken("the dry run has ended otherwise than the restore")
	}
	after := s.settled()
	s.checkSurvivors(before, after, plan)
	s.checkAddressesAndGenerations(before, after)
	for _, line := range plan {
		fates = append(fates, line.Fate)
	}
	return fates
}

// restartControllers returns once the new garbage collector works. It checks every owner when it starts.
func (s *undoSearch) restartControllers() {
	s.controllers.Kill()
	s.scheduler.Kill()
	s.must(s.startControllers())
	s.mustObject(s.admin.create(s.url("configmaps"), object{"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": "orphan",
		"ownerReferences": []object{{"apiVersion": "v1", "kind": "ConfigMap", "name": "none", "uid": "none"}}}}))
	s.gone(s.url("configmaps", "orphan"))
}

// testUndoRandom checks the rules of cmd/orlopctl/restore/undo/plan.h under real controllers.
func testUndoRandom(plain *T) {
	s := &undoSearch{undoTest: undoTest{T: plain, keepsHistory: true}, random: rand.New(rand.NewSource(int64(suite.Seed() >> 1)))}
	defer func() { s.cluster.stop() }()
	s.startOn(newDatastore(s.own, nil, 1), "[secrets]")
	s.namespace = "play"
	s.makeNamespace()
	var points []string
	fates := map[string]int{}
	for round := range 16 {
		for _, o := range randomObjects {
			s.create(o[0], o[1])
		}
		s.settled()
		points = append(points, s.get("/api/v1/namespaces").version())
		for _, fate := range s.round(round%4, points) {
			fates[fate]++
		}
	}
	before := s.settled()
	s.restartControllers()
	after := s.settled()
	s.checkSurvivors(before, after, nil)
	s.checkAddressesAndGenerations(before, after)
	if fates["write"] == 0 {
		s.broken("nothing was restored")
	}
	s.note = fmt.Sprint(fates)
	s.must(s.check())
}
