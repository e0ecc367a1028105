"""Programs of a release work with the current library and server."""
from content import content
from stored_data import stored, unpacked
from testlib import BUILD, RELEASES, Member, expect, expect_equal, folder, metrics, released, run, test

# It poses as a newer program: it overstates struct_size, and expects an error for the extra word, which is now an option.
# A real program gives its own size, and nothing beyond that is read. The current embedded_test covers both rules.
SETS_A_FUTURE_OPTION = "options_without_their_size_start_nothing"


@test
def a_released_program_runs_with_the_current_library() -> None:
    """The release's own tests of orlop.h, as they were compiled for it."""
    env = {"LD_LIBRARY_PATH": f"{BUILD}/client"}
    program = f"{released(RELEASES[-1])}/tests/unit/embedded_test"
    used = run("ldd", program, env=env)
    expect(f"{BUILD}/client/liborlop.so" in used, f"it does not use the current library: {used}")
    run(program, "--jobs", "1", "--filter", f"embedded/!({SETS_A_FUTURE_OPTION})", env=env, cwd=folder())


def symbols(build: str) -> set[str]:
    return {line.split()[-1] for line in run("nm", "-D", "--defined-only", f"{build}/client/liborlop.so").splitlines()}


@test
def no_function_of_the_library_is_gone() -> None:
    expect_equal(symbols(released(RELEASES[-1])) - symbols(BUILD), set(), "the missing symbols")


def metric_names(member: Member) -> set[str]:
    member.start().ctl("put", "k", "v")
    return {sample.partition("{")[0] for sample in metrics(member.url)}


@test
def no_metric_is_gone() -> None:
    current = metric_names(Member())
    expect_equal(metric_names(Member(program=f"{released(RELEASES[-1])}/orlop")) - current, set(), "the missing metrics")


@test
def a_released_orlopctl_works_with_the_current_server() -> None:
    member = Member()
    member.data_dir = f"{unpacked(RELEASES[-1], 'stopped')}/data"
    expect_equal(content(member.start(), RELEASES[-1], f"{released(RELEASES[-1])}/orlopctl"), stored(RELEASES[-1]), "what it reads")
