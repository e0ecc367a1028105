"""What the tests of the dashboard share."""
import json
import os
import shutil

from browser import Browser
from testlib import ORLOPCTL, at_end, b64, expect, free_ports, served, spawn

BROWSER = os.environ.get("BROWSER") or shutil.which("chromium") or "chromium"
PICTURES = os.environ.get("PICTURES")
MARKUP = '<img src=x onerror="window.broken=1">'
READY = "document.querySelector('#view')?.getAttribute('aria-busy') === 'false' && !document.querySelector('#view .loading')"


def text(browser):
    return browser.run("document.querySelector('main').innerText")


def picture(browser, name):
    """In both colour schemes, on a desk, a small window and a phone."""
    for width in (1280, 800, 390) if PICTURES else ():
        for dark in False, True:
            browser.look(width, dark)
            browser.look(width, dark, browser.run("document.documentElement.scrollHeight"))
            expect(browser.run("document.documentElement.scrollWidth") <= width, f"{name} is wider than {width}")
            browser.picture(os.path.join(PICTURES, f"{name}-{width}-{'dark' if dark else 'light'}.png"))


def harmless(browser, page):
    expect(browser.run("window.broken === undefined && document.querySelector('main img, main script') === null"), "text has become markup")
    expect(not browser.complaints(), browser.complaints())
    outside = [url for url in browser.urls() if not url.startswith((page, "data:", "about:"))]
    expect(not outside, f"it asks others: {outside}")


def with_page(member):
    page = f"http://127.0.0.1:{free_ports(1)[0]}"
    member.flags += ["--enable-dashboard", f"--listen-metrics-urls={page}"]
    return page


def open_browser(url, **options):
    browser = Browser(BROWSER, **options)
    at_end(browser.close)
    browser.look(1280, False)
    browser.open(url)
    return browser


def texts(browser, selector):
    return browser.run(f"[...document.querySelectorAll({json.dumps(selector)})].map((node) => node.textContent)")


def wait_text(browser: Browser, selector: str, words: str) -> None:
    browser.wait(f"document.querySelector({json.dumps(selector)})?.textContent.includes({json.dumps(words)})")


def dashboard_url(*flags, env=None):
    return spawn(ORLOPCTL, *flags, "dashboard", "--port=0", env=env).stdout.readline().split()[1]


def open_dashboard(host):
    """Through `orlopctl dashboard`."""
    return open_browser(dashboard_url(f"--root={host.root}", "--command-timeout=5m"))


def click(browser, selector):
    """In one step, because the page may replace the element."""
    browser.wait(f"((node) => node && !node.click())(document.querySelector({json.dumps(selector)}))")


def press(browser, selector):
    """With the keyboard."""
    browser.run(f"document.querySelector({json.dumps(selector)}).focus()")
    browser.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", text="\r", windowsVirtualKeyCode=13)


def log_in(browser, name, password):
    browser.wait("document.querySelector('#login')?.hidden === false")
    browser.run(f"{{ const form = document.querySelector('#login'); form.elements.name.value = {json.dumps(name)};"
                f"form.elements.password.value = {json.dumps(password)}; form.requestSubmit() }}")


def put_all(member, pairs):
    puts = [{"request_put": {"key": b64(key), "value": b64(value)}} for key, value in pairs]
    for at in range(0, len(puts), 100):
        served(member.url, "kv/txn", {"success": puts[at:at + 100]})


def field(number, content):
    """A length-delimited protobuf field of under 128 bytes."""
    return bytes([number << 3 | 2, len(content)]) + content
