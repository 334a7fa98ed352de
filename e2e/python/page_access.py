"""Checks who gets the web UI's buttons, in a real Chromium.

page_access.py CHROMIUM OPEN_URL SECURED_URL ADMIN_TOKEN READER_TOKEN OTP_TOKEN OPEN_TOKEN. It prints
`read-only` to have the open node restarted so, and continues when a line comes back.
"""

import http.server
import sys
import threading

from page_api import Api
from page_browser import launch, new_page, submit_token
from playwright.sync_api import Page, expect, sync_playwright

chromium, open_url, secured_url, admin, reader, otp, open_token, operator, support = sys.argv[1:]

# Each view, a text that shows that it has loaded, and an administrator's buttons.
VIEWS = {
    "queued?tenant=acme": ("report-1", ["Cancel job otp-1", "Cancel job report-1"]),
    "running": ("running-1", ["Revoke the permit of running-1", "Cancel job running-1"]),
    "dead": ("dead-1", ["Redrive all jobs shown", "Redrive job dead-1"]),
    "tenants": ("callers waiting", []),
    "job?tenant=acme&key=dead-1": ("Dead since", ["Redrive job dead-1", "Cancel job dead-1"]),
    "job?tenant=later&key=otp-2": ("Due in", ["Run now job otp-2", "Cancel job otp-2"]),
    "?show=acme": (
        "Settings come from",
        [
            *("Pause bucket provider", "Pause lane urgent", "Pause lane bulk"),
            *("Revoke the permit of running-1", "Revoke worker w", "Pause tenant acme", "Delete tenant acme"),
            *(f"Change {name} of acme" for name in ("permit limit", "entitled permits", "weight", "default lane")),
        ],
    ),
}


def fill(api: Api) -> None:
    api.kill("acme", "dead-1", "KeyError")
    api.start("acme", "running-1", "w")
    api.schedule("acme", "otp-1", category="otp")
    api.schedule("acme", "report-1", category="report")
    api.schedule("later", "otp-2", category="otp", due_in="86400s")


def expect_buttons(page: Page, url: str, only: list[str] | None) -> None:
    """Every view loads, with all of its buttons or `only` those."""
    for view, (text, buttons) in VIEWS.items():
        page.goto(f"{url}#jobs/{view}")
        expect(page.locator("body")).to_contain_text(text)
        if "show" in view:
            expect(page.locator(".permits")).to_contain_text("running-1")
        got = page.locator(".action").evaluate_all("all => all.map((button) => button.ariaLabel)")
        assert got == [b for b in buttons if only is None or b in only], f"{view} has {got}"


def roles(page: Page) -> None:
    api = Api(secured_url, admin)
    fill(api)
    page.goto(secured_url)
    otp_buttons = ["Cancel job otp-1", "Run now job otp-2", "Cancel job otp-2"]
    operator_buttons = [b for _, buttons in VIEWS.values() for b in buttons if not b.startswith("Change ")]
    for token, only in ((reader, []), (otp, otp_buttons), (operator, operator_buttons), (admin, None)):
        submit_token(page, token)
        expect_buttons(page, secured_url, only)
        page.goto(secured_url + "#jobs/queued")
        if token == otp:
            page.get_by_role("button", name="Cancel job otp-1").click()
            page.get_by_role("button", name="Confirm").click()
            expect(page.locator("#notice")).to_have_text("Cancelled job otp-1.")
            assert api.keys("acme", "QUEUED") == ["report-1"]
            api.schedule("acme", "otp-1", category="otp", due_at="2020-01-01T00:00:00Z")
        page.get_by_role("button", name="Sign out").click()
    expect(page.get_by_label("Bearer token")).to_be_visible()
    page.goto("about:blank")
    page.goto(f"{secured_url}#token={admin}")
    expect(page.get_by_role("button", name="Sign out")).to_be_visible()
    expect(page.get_by_label("Bearer token")).to_be_hidden()
    assert admin not in page.url, "the address bar shows the token"


def a_tenants_operator(page: Page) -> None:
    """It gets no button that reaches beyond its tenant."""
    page.goto("about:blank")
    page.goto(f"{secured_url}#token={support}")
    expect(page.get_by_role("button", name="Sign out")).to_be_visible()
    for view, text, buttons in (
        ("permits", "running-1", ["Revoke the permit of running-1"]),
        ("tenants?show=acme", "Settings come from", ["Pause tenant acme", "Delete tenant acme"]),
    ):
        page.goto(f"{secured_url}#jobs/{view}")
        expect(page.locator("body")).to_contain_text(text)
        got = page.locator(".action").evaluate_all("all => all.map((button) => button.ariaLabel)")
        assert got == buttons, f"{view} has {got}"
    page.goto(f"{secured_url}#jobs/dead")
    page.get_by_role("button", name="Redrive job dead-1").click()
    page.get_by_role("button", name="Confirm").click()
    expect(page.locator("#notice")).to_have_text("Redrove 1 job.")


def signing_in_to_an_open_node(page: Page) -> None:
    expect_buttons(page, open_url, [])
    page.goto(open_url + "#jobs")
    page.get_by_role("button", name="Sign in to make changes").click()
    expect(page.get_by_text("admin.token")).to_be_visible()
    submit_token(page, open_token)
    expect(page.get_by_role("button", name="Sign out")).to_be_visible()
    expect(page.locator("#sign-in")).to_be_hidden()
    page.reload()
    expect_buttons(page, open_url, None)


class OtherSite(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(f'<iframe src="{open_url}#jobs/dead"></iframe>'.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


def another_site_cannot_act(page: Page, api: Api) -> None:
    site = http.server.ThreadingHTTPServer(("127.0.0.1", 0), OtherSite)
    threading.Thread(target=site.serve_forever, daemon=True).start()
    redrive = open_url + "api/admit.v1.DueWorkService/Redrive"
    page.goto(f"http://127.0.0.1:{site.server_port}/")
    assert page.frames[1].title() != "admit" and not page.frames[1].locator("#main").count(), "the UI can be framed"
    for mode in ("cors", "no-cors"):
        page.evaluate(
            """([url, mode]) => fetch(url, {
                method: "POST", mode, headers: {"Content-Type": "application/json"}, body: '{"pool": "jobs"}',
            }).then(() => {}, () => {})""",
            [redrive, mode],
        )
    page.goto(redrive + "?pool=jobs")
    assert api.keys("acme", "DEAD") == ["dead-1"]
    site.shutdown()


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    roles(new_page(chrome, ignore_https_errors=True))  # the test's own CA
    a_tenants_operator(new_page(chrome, ignore_https_errors=True))
    fill(Api(open_url, open_token))
    another_site_cannot_act(new_page(chrome), Api(open_url, open_token))
    signing_in_to_an_open_node(new_page(chrome))
    print("read-only", flush=True)
    sys.stdin.readline()
    expect_buttons(new_page(chrome), open_url, [])
    chrome.close()
