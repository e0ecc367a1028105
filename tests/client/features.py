"""Holds the public names of the five languages against features.txt, so that no feature reaches only some of them."""
import inspect
import json
import re
import sys
from pathlib import Path

from testlib import ROOT, add_test, expect, run, test
from user_programs import HERE, INSTALLED, python

CLIENT = Path(ROOT, "client")
# What a wrapper uses to give a feature its form.
C_MECHANICS = """answer call cancel chunk client_fd client_step client_timeout_ms close code_name count forward_failure forward_log
    names notify options.own_loop options.struct_size pause reply_free request_free retain server_options.client_socket
    server_options.ctx server_options.struct_size str_free stream_fd succeeded text try_call version with"""
# For tools such as orlopctl, which is written in C: administration, and the corners of etcd's API and of connections.
C_ONLY = """auth_disable auth_enable auth_status permissions role_add role_delete role_get role_grant role_revoke roles user_add
    user_delete user_get user_grant user_password user_revoke users client_set_token client_set_user server_client_as
    member_add member_promote member_update move_leader LEARNER leases message raw IGNORE_VALUE
    MAX_CREATE_REVISION MAX_MOD_REVISION MIN_CREATE_REVISION MIN_MOD_REVISION options.allocator server_options.allocator
    options.insecure_skip_verify options.keepalive_ms options.keepalive_timeout_ms options.log options.log_ctx options.no_proxy
    options.proxy options.start_wait_ms"""


def code(*patterns):
    """Without comments."""
    text = "\n".join(file.read_text() for pattern in patterns for file in sorted(CLIENT.glob(pattern)) if "_test" not in file.name)
    return re.sub(r"/\*.*?\*/|(?<!:)//[^\n]*", "", text, flags=re.S)


def bodies(text, opening):
    """What is between a line that begins with `opening` and the next closing brace in the first column."""
    return "\n".join(re.findall(rf"^{opening}[^\n;]*\s?{{\n(.*?)^}}", text, re.M | re.S))


def qualified(owner, names):
    return {name if owner.lower() == "client" else f"{owner}.{name}" for name in names}


def fields(body):
    """Of a struct in C or C++."""
    declarations = re.sub(r"\(\*(\w+)\)\(.*?\)|<.*>| = [^;]*", r" \1", body)
    return re.findall(r"(\w+)\s*[,;]", declarations)


def c_names():
    text = code("orlop.h")
    names = {*re.findall(r"^ORLOP_API[^;(]*\borlop_(\w+)\(", text, re.M), *re.findall(r"ORLOP_(\w+)", bodies(text, "enum orlop_option "))}
    names |= set(re.findall(r"ORLOP_(\w+)", bodies(text, "enum orlop_kind ")))
    for struct in "options", "server_options":
        names |= qualified(struct, fields(bodies(text, f"struct orlop_{struct} ")))
    return names - {*C_MECHANICS.split(), *C_ONLY.split()}


def cpp_names():
    text = code("cpp/orlop.hpp")
    names = qualified("server_options", fields(bodies(text, "struct server_options")))
    for owner in "client", "server", "stream", "session", "error":
        public = bodies(text, rf"class {owner}\b").partition("private:")[0]
        names |= qualified(owner, re.findall(r"^    (?!operator| )[^(=\n]*?(\w+)\(", public, re.M))
    names |= qualified("reply", re.findall(r"^    reply (prefix|range)\(", text, re.M))
    return names - {"stream.stream", "stream.close", "session.session", "session.close", "error.error"}


def python_names():
    """In a process of its own, which finds the library."""
    return set(json.loads(run(sys.executable, "-c", inspect.getsource(print_python_names) + "print_python_names()", env=INSTALLED)))


def print_python_names():
    import inspect
    import json

    import orlop

    def options(owner, function):
        return {f"{owner}.{name}" for name in inspect.signature(function).parameters if name != "self"}

    names = {name for client in (orlop.Client, orlop.AsyncClient) for name in dir(client) if name[0] != "_"}
    inherited = {"Leadership": dir(orlop.Lock), "Error": dir(Exception), "Server": []}
    for owner in "Server", "Watch", "Follow", "Session", "Lock", "Leadership", "Error":
        own = set(dir(getattr(orlop, owner))) - set(inherited.get(owner, ["close"]))
        names |= {f"{owner}.{name}" for name in own if name[0] != "_"}
    for owner in "Client", "Server", "Get", "Put", "Delete":
        names |= options(owner, getattr(orlop, owner))
    for method in "put", "scan", "watch":
        names |= options(method, getattr(orlop.Client, method)) - {"put.key", "put.value"}
    for method in "create", "replace", "add", "delete":
        names |= {name for name in options(method, getattr(orlop.Client, method)) if name.endswith(("ttl", "in_parts"))}
    names |= {f"View.{name}" for name in ("pairs", "range") if name in vars(orlop.View)}
    print(json.dumps(sorted(names)))


def go_names():
    text = code("go/*.go")
    names = set()
    for owner in "Client", "Store", "Watch", "Follow", "Session", "Lock", "Leadership", "Error":
        methods = re.findall(rf"^func \(\w+ \*{owner}\) ([A-Z]\w*?)(?:Context)?\(", text, re.M)
        names |= qualified(owner, methods)
    for owner in "Options", "ServerOptions", "Store", "Get", "Put", "Delete", "WatchOptions":
        lines = re.findall(r"^\t\*?([A-Z]\w*(?:, \w+)*)", bodies(text, f"type {owner} struct"), re.M)
        names |= qualified(owner, ", ".join(lines).split(", "))
    names |= qualified("View", re.findall(r"^func \(v \*View\) (Select)\(", text, re.M))
    return names - {"Session.Close", "Error.Error"}


def rust_methods(text, owner):
    return set(re.findall(r"^    pub (?:async )?fn (\w+)", bodies(text, rf"impl {owner}\b"), re.M))


def rust_names():
    text = code("rust/src/*.rs")
    names = set(re.findall(r"^    fn (\w+)", bodies(text, "requests!"), re.M)) | rust_methods(text, "AsyncClient")
    names |= qualified("Lock", re.findall(r"pub fn (\w+)", bodies(text, "macro_rules! ownership")))
    for owner in ("Client", "Options", "Server", "ServerOptions", "Get", "Put", "Delete", "WatchOptions", "Watch", "Follow", "Session",
                  "Lock", "Leadership", "Error"):
        names |= qualified(owner, rust_methods(text, owner) - {"canceller"})
    return names | qualified("Reply", rust_methods(text, "Reply") & {"select"})


LANGUAGES = {"c": c_names, "cpp": cpp_names, "python": python_names, "go": go_names, "rust": rust_names}


def named_kinds(language):
    """What a package calls each kind of error. The others are plain errors."""
    file, row = {"python": ("python/orlop/_errors.py", r'"ORLOP_(KIND_\w+)"\]: (.*),'),
                 "go": ("go/errors.go", r"ORLOP_(KIND_\w+): +\{(.*)\}"),
                 "rust": ("rust/src/error.rs", r"sys::(KIND_\w+) => (.*),")}[language]
    return {kind: names.replace("::", ".").replace(",", "") for kind, names in re.findall(row, code(file))}


def check(language):
    lines = [line for line in (HERE / "features.txt").read_text().splitlines() if line and not line.startswith("#")]
    listed = set()
    for feature, *cells in (line.split("|") for line in lines):
        expect(len(cells) == len(LANGUAGES) and all(map(str.strip, cells)), f"'{feature.strip()}' lacks a language")
        row = dict(zip(LANGUAGES, map(str.strip, cells), strict=True))
        if row["c"].startswith("KIND_") and language not in ("c", "cpp"):
            name = named_kinds(language).get(row["c"], "ErrorKind.Other" if language == "rust" else "Error")
            expect(name == row[language], f"{row['c']} is {name}, but features.txt has {row[language]}")
        else:
            listed.update(row[language].split())
    listed -= {"="} if language == "cpp" else set()
    names = LANGUAGES[language]()
    expect(listed <= names, f"features.txt has names that do not exist: {sorted(listed - names)}")
    expect(names <= listed, f"add these to features.txt, and their features to the other languages: {sorted(names - listed)}")


for each in LANGUAGES:
    add_test(f"the_table_of_features_matches_{each}", lambda language=each: check(language))


@test
def the_async_rust_client_has_the_methods_of_the_blocking_one():
    text = code("rust/src/*.rs")
    for owner in "Client", "Watch", "Follow", "Scan", "Session", "Lock", "Leadership", "Observer":
        # A future is cancelled by dropping it, and Options makes the client.
        missing = rust_methods(text, owner) - rust_methods(text, f"Async{owner}") - {"canceller", "connect", "connect_as"}
        expect(rust_methods(text, owner) and not missing, f"Async{owner} lacks {sorted(missing)}")


@test
def the_async_python_client_has_the_methods_of_the_blocking_one():
    python("""
        for owner in "Client", "Watch", "Follow", "Session", "Lock", "Leadership":
            missing = set(dir(getattr(orlop, owner))) - set(dir(getattr(orlop, "Async" + owner)))
            assert {name for name in missing if name[0] != "_"} <= {"lock"}, (owner, missing)
    """)


@test
def rust_has_the_numbers_of_the_kinds():
    kinds = re.findall(r"ORLOP_(\w+)", bodies(code("orlop.h"), "enum orlop_kind "))
    declared = re.findall(r"const (KIND_\w+): c_int = (\d+)", code("rust/src/sys.rs"))
    expect(declared == [(kind, str(number)) for number, kind in enumerate(kinds)][1:], f"sys.rs differs from orlop.h: {declared}")
