"""The keys view, with long folders and busy keys."""
from page import click, field, harmless, open_browser, put_all, text, texts, wait_text, with_page
from testlib import Member, expect, expect_equal, test


@test
def showing_more_reads_and_draws_only_the_next_page():
    member = Member()
    page = with_page(member)
    put_all(member.start(), ((f"k{i:04}", "v") for i in range(5000)))
    browser = open_browser(f"{page}/#/keys/")
    wait_text(browser, ".folder td", "1 B")
    expect_equal(texts(browser, ".folder tbody tr:nth-child(n+200) td:nth-of-type(1)"), ["…"], "the size of the last row, out of view")
    browser.run("""{ const create = document.createElement, ask = fetch;
                     document.createElement = (tag) => (window.rows += tag === "tr", create.call(document, tag));
                     window.fetch = (path, options) => (window.lists += /"limit"/.test(options.body), ask(path, options)); }""")
    for clicks in range(1, 15):
        rows, lists = browser.run(f"""new Promise((resolve) => {{
            window.rows = window.lists = 0;
            const poll = setInterval(() => {{
              if (!document.querySelector('.total').textContent.includes('first {200 * (clicks + 1):,} rows, of 5,000 keys')) return;
              clearInterval(poll);
              resolve([window.rows, window.lists]);
            }});
            document.querySelector('.folder + button').click(); }})""")
    expect(rows < 1400 and lists <= 3, f"the last click has made {rows} rows and {lists} listings")
    member.put("k2998a", "new")
    browser.run("document.querySelector('.folder tbody:last-child tr:last-child').scrollIntoView()")
    wait_text(browser, ".folder tbody:last-child", "k2998a3 B")
    harmless(browser, page)


@test
def a_chosen_version_of_a_busy_key_stays():
    member = Member()
    page = with_page(member)
    member.start().put("k", "a b")
    member.put("k", "a\u00a0b")
    browser = open_browser(f"{page}/#/key/k")
    click(browser, ".versions button")
    for number in range(30):
        member.put("k", str(number))
    wait_text(browser, ".versions button", "version 32")
    expect_equal(texts(browser, ".versions [aria-pressed=true]"), ["Revision 3 version 2"], "the chosen version")
    expect(texts(browser, ".diff .new")[0].endswith("a\\xc2\\xa0b\n"), text(browser))
    click(browser, "#skip")
    expect_equal(browser.run("[location.hash, document.activeElement.id]"), ["#/key/k", "main"], "the address and the focus")
    harmless(browser, page)


@test
def a_secrets_annotations_are_masked_and_diff_is_named_for_the_rest():
    member = Member()
    page = with_page(member)
    member.start()
    for password in b"hush1", b"hush2":
        meta = field(1, b"db") + field(12, field(1, b"any.example/copy") + field(2, password))
        member.put("/a/b/secrets/shop/db", b"k8s\0" + field(1, field(1, b"v1") + field(2, b"Secret")) + field(2, field(1, meta)))
    browser = open_browser(f"{page}/#/key//a/b/secrets/shop/db")
    wait_text(browser, "[aria-labelledby=history]", "orlopctl diff 2 3 /a/b/secrets/shop/db shows what differs")
    expect("any.example/copy" in text(browser) and "hush" not in text(browser), text(browser))
