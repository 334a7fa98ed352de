"""Looks at the web UI of a node that loses its quorum: page_stale.py CHROMIUM URL ADMIN_TOKEN FOLDER."""

import re
import sys
import time

from page_api import Api
from page_browser import launch, new_page, shoot
from page_checks import run_checks, step
from playwright.sync_api import Page, expect, sync_playwright

chromium, url, admin, folder = sys.argv[1:]


def tab(page: Page, name: str) -> None:
    page.locator(".tabs").get_by_role("link", name=name).click()


def tenant_has_no_verdict(page: Page) -> None:
    page.goto(url + "#email?show=fine")
    expect(page.locator("#tenant .tag.good").first).to_be_visible()
    step("kill two")
    expect(page.locator("#trouble")).to_contain_text(re.compile("no leader.* ago"), timeout=90_000)
    shoot(page, folder, "stale-tenant")
    expect(page.locator("#tenant")).not_to_contain_text("would be admitted")
    expect(page.locator("#tenant .tag.good")).to_have_count(0)
    expect(page.locator("#tenant #trouble")).to_be_in_viewport()


def banner_stays_in_view(page: Page) -> None:
    page.keyboard.press("Escape")
    page.locator(".members").scroll_into_view_if_needed()
    expect(page.locator("header")).not_to_be_in_viewport()
    expect(page.locator("#trouble")).to_be_in_viewport()
    page.screenshot(path=f"{folder}/stale-scrolled.png")


def tabs_never_flash_live(page: Page) -> None:
    page.evaluate("""() => new MutationObserver(() => {
        window.flashed ||= Boolean(document.querySelector(".live.on"));
    }).observe(document.body, {subtree: true, childList: true})""")
    for name in ("Tenants", "Running", "Dead", "Permits") * 2:
        tab(page, name)
        page.wait_for_timeout(300)
    assert page.evaluate("window.flashed") is False


def lists_carry_the_time_of_their_data(page: Page) -> None:
    tab(page, "Queued")
    heading = page.locator("#list-title")
    expect(heading).to_contain_text(re.compile("Queued.*as of"))
    hours, minutes, seconds = map(int, heading.inner_text()[-8:].split(":"))
    age = (time.time() - hours * 3600 - minutes * 60 - seconds) % 86400
    assert 2 < age < 900, f"{heading.inner_text()} is {age} s ago"


def workers_need_a_leader(page: Page) -> None:
    tab(page, "Workers")
    expect(page.locator(".list")).to_contain_text("Only the leader knows the workers")


def recovers(page: Page) -> None:
    step("restart one")
    expect(page.locator(".live")).to_have_text("live", timeout=90_000)
    expect(page.locator("#trouble")).to_be_hidden()
    expect(page.locator("#list-title")).to_contain_text("as of")


def an_error_does_not_outlast_its_cause(page: Page) -> None:
    page.route("**/ListEntries", lambda route: route.abort())
    tab(page, "Queued")
    expect(page.locator(".list")).to_contain_text("not responding")
    page.unroute("**/ListEntries")
    expect(page.locator(".list tbody tr")).to_have_count(4)


def a_node_that_hangs_is_not_live(page: Page) -> None:
    expect(page.locator(".live")).to_have_text("live")
    page.route("**/QueueHealth", lambda _: None)
    expect(page.locator("#trouble")).to_contain_text("slow to respond")


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60_000)
    wrong_clock = new_page(chrome, timezone_id="UTC")
    wrong_clock.add_init_script("const now = Date.now; Date.now = () => now() + 3 * 3600e3;")
    Api(url, admin).schedule("fine", "later", pool="email", due_in="86400s")
    run_checks(
        wrong_clock,
        tenant_has_no_verdict,
        banner_stays_in_view,
        tabs_never_flash_live,
        lists_carry_the_time_of_their_data,
        workers_need_a_leader,
        recovers,
        an_error_does_not_outlast_its_cause,
        a_node_that_hangs_is_not_live,
    )
    chrome.close()
