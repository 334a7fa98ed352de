"""Takes a provider through 429s, 500s, a hang and recovery: page_provider.py CHROMIUM URL ADMIN_TOKEN."""

import sys
import time

from page_api import Api
from page_browser import launch, new_page
from playwright.sync_api import Page, expect, sync_playwright

chromium, url, admin = sys.argv[1:]
api = Api(url, admin)
HANG = "Work is running, but nothing has succeeded for"


def start(*keys: str) -> list[str]:
    """Each job has its own tenant, so that it is claimed whatever the others wait for."""
    return [api.start(key, key, "worker-1") for key in keys]


def release(tokens: list[str], outcome: str, **fields: object) -> None:
    for token in tokens:
        api.send("AdmissionService/Release", {"token": token, "outcome": "OUTCOME_" + outcome, **fields})


def follow(page: Page, link: str, keys: list[str]) -> None:
    page.locator(".outcomes").get_by_role("link", name=link, exact=True).click()
    rows = page.locator(".list tbody th")
    expect(rows).to_have_count(len(keys))
    assert sorted(rows.all_inner_texts()) == keys  # their due times have jitter
    page.go_back()


def await_quiet_samples() -> None:
    """Waits until the failures are older than the samples by which the page judges a hang."""
    while True:
        samples = api.call("StatusService/TopShed", samples=True)["traffic"]["samples"]
        if not any(sample.get("outcomes") for sample in samples[-4:]):
            return
        time.sleep(0.5)


def look(page: Page) -> None:
    banner = page.locator(".outcomes")
    page.goto(f"{url}#token={admin}")
    page.get_by_role("button", name="15 minutes").click()

    release(start("limited-1", "limited-2"), "THROTTLED", retry_after="3600s", tenant_only=True)
    expect(banner).to_contain_text("The provider returned 429 for 2 of 2")
    follow(page, "2 jobs", ["limited-1", "limited-2"])

    failed = [f"failed-{i}" for i in range(5)]
    release(start(*failed), "FAILED", failure_code="http.500")
    expect(banner.locator("strong", has_text="5 jobs in lane default failed")).to_contain_text("http.500")
    follow(page, "See the jobs", failed)

    hanging = start("hung-1", "hung-2")
    expect(banner.locator("strong").first).to_contain_text(HANG)
    await_quiet_samples()
    # The calls time out, and the next ones hang too. No permit is old now, and the commonest code is still the 500.
    next_calls = start("hung-3", "hung-4")
    release(hanging, "FAILED", failure_code="Timeout")
    expect(page.locator(".permits [data-label='job or lock']")).to_have_text(["hung-3", "hung-4"])
    assert HANG in banner.locator("strong").first.inner_text(), banner.inner_text()
    page.reload()
    expect(page.locator(".permits [data-label='job or lock']")).to_have_text(["hung-3", "hung-4"])
    assert HANG in banner.locator("strong").first.inner_text(), banner.inner_text()

    release(next_calls, "DONE")
    expect(banner).not_to_contain_text(HANG)
    expect(banner).to_contain_text("7 jobs in lane default failed")


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=120_000)
    look(new_page(chrome))
    chrome.close()
