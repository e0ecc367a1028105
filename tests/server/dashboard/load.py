"""The cluster view names who causes the load, and how the store grows."""
import time

from page import click, harmless, open_browser, open_dashboard, picture, put_all, texts, wait_text, with_page
from testlib import Member, expect, expect_equal, test, until
from testlib.host import cluster as managed_cluster

PREFIXES, CLIENTS = "[aria-labelledby=prefixes]", "[aria-labelledby=clients]"


@test
def a_rewritten_key_ranks_first_and_its_writer_stays_listed():
    member = Member("--usage-prefix-depth=2", "--quota-backend-bytes=40000000")
    page = with_page(member)
    put_all(member.start(), ((f"/registry/pods/{i}", "v" * 5000) for i in range(300)))
    browser = open_browser(page)
    wait_text(browser, PREFIXES, "/registry/pods/")
    for _ in range(30):
        revision = member.put("/app/state/large", "v" * 800000)
    wait_text(browser, f"{PREFIXES} tbody tr", "/app/state/24 MB23.2 MB")
    expect_equal(texts(browser, ".warning code"), ["orlopctl du --history --depth 2"], "the advice")
    click(browser, "#period-clients")
    browser.wait(f"!document.querySelector('{CLIENTS}').textContent.includes('/app/state/large')")
    click(browser, "#period-recent")
    wait_text(browser, CLIENTS, "/app/state/large")
    picture(browser, "history")
    member.ctl("compaction", revision, "--physical")
    wait_text(browser, f"{PREFIXES} tbody tr", "/registry/pods/")
    expect_equal(texts(browser, ".warning"), [], "the warnings after the compaction")
    harmless(browser, page)


@test
def history_from_before_a_restart_has_its_own_row():
    member = Member("--usage-prefix-depth=1")
    page = with_page(member)
    put_all(member.start(), ((f"p{i}/k", "v" * 100) for i in range(20)))
    for _ in range(30):
        revision = member.put("app/large", "v" * 800000)
    member.restart()
    browser = open_browser(page)
    wait_text(browser, f"{PREFIXES} tbody tr:last-child", "older history23.2 MB23.2 MB")
    expect_equal(texts(browser, f"{PREFIXES} [data-key='all others'] [data-label='Of that history']"), ["0 B"], "the history of the others")
    picture(browser, "older-history")
    member.ctl("compaction", revision, "--physical")
    wait_text(browser, f"{PREFIXES} tbody tr:last-child", "all others")


@test
def a_small_store_gets_no_warning_and_its_growth_is_visible():
    member = Member("--usage-prefix-depth=1")
    page = with_page(member)
    member.start()
    for _ in range(20):
        put_all(member, ((f"small/{i}", "v" * 200) for i in range(64)))
    browser = open_browser(page)
    wait_text(browser, PREFIXES, "small/")
    expect_equal(texts(browser, ".warning"), [], "the warnings")
    for i in range(25):
        member.put(f"large/{i}", "v" * 1000000)
    wait_text(browser, "[aria-labelledby=size] .y.axis", "50 MB")
    expect("Quota" in texts(browser, "[aria-labelledby=size] .legend")[0], "the legend lacks the quota")


@test
def a_tiny_busy_prefix_is_the_busiest_among_a_thousand():
    member = Member("--usage-prefix-depth=1")
    page = with_page(member)
    put_all(member.start(), ((f"p{i}/k", "v" * 100) for i in range(1000)))
    browser = open_browser(page)
    click(browser, "#order-busy")
    until(lambda: member.put("tiny/k", "v") and texts(browser, f"{PREFIXES} tbody th")[0] == "tiny/", "the busy prefix to be first")
    expect_equal(texts(browser, f"{PREFIXES} tbody th")[-1], "all others", "the last row")
    harmless(browser, page)


@test
def the_backup_stays_verified_after_a_restart_and_under_another_leader():
    a, b = managed_cluster(2)
    browser = open_dashboard(a)
    wait_text(browser, ".headline", "orlopctl doctor also checks the host")

    def verified():
        return browser.run("fetch('/dashboard.json').then((r) => r.json()).then((s) => s.members.find((m) => m.leader)?.name === 'b' && "
                           "s.health.backup?.verified, () => 0)")

    b.lead()
    until(verified, "a verified backup")
    a.lead()
    b.stop()
    stopped = time.time()
    b.start().lead()
    expect(until(verified, "the earlier verification") <= stopped, "the time is that of a new verification")
    wait_text(browser, ".tiles", "s ago")
    a.stop()
    wait_text(browser, "#notice", ". Retrying")
