package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	apiModule       = "k8s.io/api"
	machineryModule = "k8s.io/apimachinery"
	metaPackage     = machineryModule + "/pkg/apis/meta/v1"
)

// The types that the decoder knows: Go's own, and those with a JSON form of their own.
var leaves = map[string]string{
	"string": "STRING", "bool": "BOOL", "int32": "INT32", "int64": "INT64",

	metaPackage + ".Time":                            "TIME",
	metaPackage + ".MicroTime":                       "MICRO_TIME",
	metaPackage + ".FieldsV1":                        "RAW_JSON",
	machineryModule + "/pkg/runtime.RawExtension":    "RAW_JSON",
	machineryModule + "/pkg/api/resource.Quantity":   "QUANTITY",
	machineryModule + "/pkg/util/intstr.IntOrString": "INT_OR_STRING",
}

// source is a type as it is written, with what is needed to resolve its names.
type source struct {
	expr ast.Expr
	pkg  string
	file *ast.File
}

func (s source) with(expr ast.Expr) source { return source{expr, s.pkg, s.file} }

type goPackage struct {
	types map[string]source
	group string
}

// release reads the types of one release of Kubernetes into the table.
type release struct {
	table
	directories *strings.Replacer
	packages    map[string]*goPackage
	visited     map[string]bool
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func (r *release) load(pkg string) *goPackage {
	if r.packages[pkg] != nil {
		return r.packages[pkg]
	}
	p := &goPackage{types: map[string]source{}}
	r.packages[pkg] = p
	for _, name := range must(filepath.Glob(r.directories.Replace(pkg+"/") + "*.go")) {
		if strings.HasSuffix(name, "_test.go") || strings.Contains(filepath.Base(name), "generated") {
			continue
		}
		file := must(parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution|parser.ParseComments))
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.TypeSpec:
				p.types[n.Name.Name] = source{n.Type, pkg, file}
			case *ast.ValueSpec:
				if n.Names[0].Name == "GroupName" {
					p.group = must(strconv.Unquote(types.ExprString(n.Values[0])))
				}
			case *ast.FuncDecl:
				return false
			}
			return true
		})
	}
	return p
}

func importOf(file *ast.File, name string) string {
	for _, spec := range file.Imports {
		pkg := must(strconv.Unquote(spec.Path.Value))
		if spec.Name != nil && spec.Name.Name == name || spec.Name == nil && path.Base(pkg) == name {
			return pkg
		}
	}
	log.Fatalf("package %s imports no %s", file.Name, name)
	return ""
}

// resolve fills in the type of a field, and the flags that follow from the type.
func (r *release) resolve(f *field, s source) {
	switch e := s.expr.(type) {
	case *ast.StarExpr:
		f.flags = append(f.flags, "POINTER")
		r.resolve(f, s.with(e.X))
	case *ast.MapType:
		f.flags = append(f.flags, "MAP")
		r.resolve(f, s.with(e.Value))
	case *ast.ArrayType:
		switch element := types.ExprString(e.Elt); {
		case element == "byte":
			f.typ = "BYTES"
		case element == "string" && slices.Contains(f.flags, "MAP"):
			f.typ = "EXTRA_VALUE"
		case len(f.flags) > 0:
			log.Fatalf("%s: the decoder knows no list in a %s", f.name, f.flags)
		default:
			f.flags = append(f.flags, "LIST")
			r.resolve(f, s.with(e.Elt))
		}
	case *ast.SelectorExpr:
		r.resolveName(f, importOf(s.file, types.ExprString(e.X)), e.Sel.Name)
	default:
		r.resolveName(f, s.pkg, types.ExprString(e))
	}
}

func (r *release) resolveName(f *field, pkg, name string) {
	if f.typ = leaves[name] + leaves[pkg+"."+name]; f.typ != "" {
		return
	}
	s, ok := r.load(pkg).types[name]
	if !ok {
		log.Fatalf("%s: the decoder does not know the type %s of %s", f.name, name, pkg)
	}
	if _, ok := s.expr.(*ast.StructType); ok {
		f.typ, f.message = "MESSAGE", r.readMessage(name, s)
	} else {
		r.resolve(f, s)
	}
}

var tombstone = regexp.MustCompile(`json:"(\w+)[^"]*".* protobuf:"\w+,(\d+),`)

// tombstones returns the removed fields of a struct, which Kubernetes keeps as comments to reserve their numbers.
func tombstones(s source) (fields []field) {
	for _, group := range s.file.Comments {
		if group.Pos() < s.expr.Pos() || group.End() > s.expr.End() {
			continue
		}
		for _, m := range tombstone.FindAllStringSubmatch(group.Text(), -1) {
			fields = append(fields, field{number: must(strconv.Atoi(m[2])), name: m[1], typ: "BYTES", flags: []string{"REMOVED"}})
		}
	}
	return fields
}

// readMessage returns the C identifier of the message, such as core_v1_Pod.
func (r *release) readMessage(name string, s source) string {
	id := path.Base(path.Dir(s.pkg)) + "_" + path.Base(s.pkg) + "_" + name
	if r.visited[id] {
		return id
	}
	r.visited[id] = true
	var fields []field
	for _, member := range s.expr.(*ast.StructType).Fields.List {
		if member.Tag == nil {
			log.Fatalf("%s has a field without tags", id)
		}
		tag := reflect.StructTag(must(strconv.Unquote(member.Tag.Value)))
		protobuf, json := strings.Split(tag.Get("protobuf"), ","), strings.Split(tag.Get("json"), ",")
		if len(protobuf) < 2 { // TypeMeta, which is stored in the envelope
			continue
		}
		f := field{number: must(strconv.Atoi(protobuf[1])), name: json[0], mergeKey: tag.Get("patchMergeKey")}
		if f.name == "" && len(member.Names) > 0 {
			f.name = member.Names[0].Name
		}
		r.resolve(&f, s.with(member.Type))
		if f.name == "" {
			f.flags = append(f.flags, "INLINE")
		}
		if slices.Contains(json[1:], "omitempty") {
			f.flags = append(f.flags, "OMIT_EMPTY")
		}
		if slices.Contains(json[1:], "omitzero") {
			f.flags = append(f.flags, "OMIT_ZERO")
		}
		fields = append(fields, f)
	}
	r.addMessage(id, fields)
	r.removed[id] = append(r.removed[id], tombstones(s)...)
	return id
}

func embeds(s source, name string) bool {
	t, ok := s.expr.(*ast.StructType)
	return ok && slices.ContainsFunc(t.Fields.List, func(f *ast.Field) bool {
		return len(f.Names) == 0 && strings.HasSuffix(types.ExprString(f.Type), "."+name)
	})
}

// readRelease adds every kind that has an ObjectMeta. Lists and options have none, and are never stored.
func readRelease(t table, api, machinery string) {
	r := release{t, strings.NewReplacer(apiModule+"/", api+"/", machineryModule+"/", machinery+"/"),
		map[string]*goPackage{}, map[string]bool{}}
	for _, register := range must(filepath.Glob(api + "/*/v*/register.go")) {
		pkg := apiModule + strings.TrimPrefix(filepath.Dir(register), api)
		p := r.load(pkg)
		for name, s := range p.types {
			if embeds(s, "TypeMeta") && embeds(s, "ObjectMeta") {
				r.kinds[kind{path.Join(p.group, path.Base(pkg)), name}] = r.readMessage(name, s)
			}
		}
	}
}
