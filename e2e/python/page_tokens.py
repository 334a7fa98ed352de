"""Signs in to the web UI with each kind of token: page_tokens.py CHROMIUM URL TOKENS_JSON FOLDER."""

import json
import sys

from page_api import Api
from page_browser import launch, new_page, shoot, submit_token
from page_checks import run_checks, step
from playwright.sync_api import Page, expect, sync_playwright

chromium, url, tokens_json, folder = sys.argv[1:]
tokens: dict[str, str] = json.loads(tokens_json)
api = Api(url, tokens["admin"])


def sign_in(page: Page, token: str, view: str = "") -> None:
    page.goto(url + "icon.svg")
    page.evaluate("sessionStorage.clear()")
    page.goto(url + view)
    submit_token(page, token)


def tab(page: Page, name: str) -> None:
    page.locator(".tabs").get_by_role("link", name=name).click()


def one_tenant_sees_its_own(page: Page) -> None:
    sign_in(page, tokens["one-tenant"])
    expect(page.locator(".list [data-tenant]")).to_have_text(["acme"])
    expect(page.locator(".card")).to_have_text(["jobs", "crowd"])
    expect(page.locator(".live")).to_have_text("live")
    shoot(page, folder, "one-tenant")
    page.locator("[data-tenant=acme]").click()
    expect(page.locator("#tenant .settings")).to_contain_text("1,000 per month")
    expect(page.locator("#tenant [data-why]").first).to_be_visible()
    page.keyboard.press("Escape")
    tab(page, "Dead")
    expect(page.locator(".list tbody th")).to_have_text(["acme-dead"])
    page.get_by_role("link", name="acme-dead").click()
    expect(page.locator(".status")).to_contain_text("Dead since")
    tab(page, "Usage")
    expect(page.locator(".top-tenant li")).to_contain_text(["acme"])
    expect(page.locator("body")).not_to_contain_text("globex")
    expect(page.locator(".tabs")).not_to_contain_text("Workers")


def two_tenants_see_each(page: Page) -> None:
    sign_in(page, tokens["two-tenants"])
    expect(page.locator(".list [data-tenant]")).to_have_text(["acme", "globex"])
    expect(page.locator(".card")).to_have_text(["jobs"])
    tab(page, "Dead")
    expect(page.locator(".list tbody th")).to_have_text(["acme-dead"])
    page.locator(".filters [name=tenant]").fill("globex")
    page.keyboard.press("Enter")
    expect(page.locator(".list tbody th")).to_have_text(["globex-dead"])
    for key in ("acme-dead", "globex-dead"):
        page.get_by_label("Find a job by key").fill(key)
        page.keyboard.press("Enter")
        expect(page.locator(".list tbody th")).to_have_text([key])


def billing_changes_a_plan(page: Page) -> None:
    sign_in(page, tokens["billing"], "#jobs/tenants?show=globex")
    change = page.get_by_role("button", name="Change plan of globex")
    expect(change).to_be_visible()
    change.click()
    page.locator("#confirm input").fill("pro")
    page.get_by_role("button", name="Confirm").click()
    expect(page.locator("#notice")).to_have_text("Changed the plan of globex.")
    assert api.call("StatusService/GetTenant", tenant="globex")["tenant"]["share"]["plan"] == "pro"


def curly_quotes_are_named(page: Page) -> None:
    sign_in(page, f"“{tokens['admin']}”")
    expect(page.locator("#login-error")).to_contain_text("has the character “")
    expect(page.get_by_label("Bearer token")).to_be_visible()
    submit_token(page, tokens["admin"])
    expect(page.locator(".live")).to_have_text("live")
    expect(page.locator("#login-error")).to_be_empty()


def finds_any_tenant(page: Page) -> None:
    for first in range(0, 1000, 100):
        entries = [{"tenant": f"a-{i}", "key": "k", "due_in": "86400s"} for i in range(first, first + 100)]
        api.call("DueWorkService/Schedule", "crowd", entries=entries)
    api.schedule("zebra", "k", pool="crowd", due_in="86400s")
    sign_in(page, tokens["admin"], "#crowd")
    page.get_by_label("Find a tenant").fill("zeb")
    expect(page.locator(".shares [data-tenant]")).to_have_text(["zebra"])


def long_names_leave_room(page: Page) -> None:
    api.kill("t" * 64, "k" * 128, "TimeoutError")
    sign_in(page, tokens["admin"], "#jobs/dead")
    expect(page.locator(".list tbody tr")).to_have_count(3)
    shoot(page, folder, "long-names")
    short = page.locator(".list tr", has_text="globex-dead").locator("bdi, [data-label=lane]")
    broken = short.evaluate_all("""all => all.filter((cell) => {
        const range = document.createRange();
        range.selectNodeContents(cell);
        return range.getClientRects().length > 1;
    }).map((cell) => cell.textContent)""")
    assert broken == [], f"{broken} take several lines"


def a_closed_dialog_can_be_reopened(page: Page) -> None:
    sign_in(page, "wrong")
    expect(page.locator("#login-error")).to_have_text("The previous token was rejected.")
    page.keyboard.press("Escape")
    expect(page.get_by_label("Bearer token")).to_be_hidden()
    page.locator("header").get_by_role("button", name="Sign in", exact=True).click()
    submit_token(page, tokens["admin"])
    expect(page.locator(".live")).to_have_text("live")


def a_revoked_token_is_not_live(page: Page) -> None:
    sign_in(page, tokens["leaver"])
    expect(page.locator(".live")).to_have_text("live")
    step("revoke")
    expect(page.get_by_label("Bearer token")).to_be_visible(timeout=90_000)
    expect(page.locator(".live")).to_have_text("stale")
    expect(page.locator("#trouble")).to_contain_text("ago")


def a_new_token_sees_nothing_of_the_last(page: Page) -> None:
    sign_in(page, tokens["admin"], "#jobs?show=globex")
    expect(page.locator("#tenant .settings")).to_be_visible()
    expect(page.locator("#now")).to_contain_text("(leader)")
    page.route("**/QueueHealth", lambda route: route.fulfill(status=401, json={"code": 16}), times=1)
    submit_token(page, tokens["one-tenant"])
    expect(page.locator(".card")).to_have_text(["jobs", "crowd"])
    expect(page.locator("#tenant [role=alert]")).to_be_visible()
    expect(page.locator("#tenant .settings")).to_have_count(0)
    expect(page.locator("#now")).not_to_contain_text("(leader)")


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60_000)
    for tenant in ("acme", "globex"):
        api.kill(tenant, tenant + "-dead", "KeyError")
    run_checks(
        new_page(chrome, ignore_https_errors=True),  # the test's own CA
        one_tenant_sees_its_own,
        two_tenants_see_each,
        billing_changes_a_plan,
        curly_quotes_are_named,
        finds_any_tenant,
        long_names_leave_room,
        a_closed_dialog_can_be_reopened,
        a_new_token_sees_nothing_of_the_last,
        a_revoked_token_is_not_live,
    )
    chrome.close()
