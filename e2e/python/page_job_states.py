"""Checks what the web UI says about single jobs: page_job_states.py CHROMIUM URL ADMIN_TOKEN."""

import sys

from page_api import Api
from page_browser import launch, new_page
from page_checks import run_checks
from playwright.sync_api import Locator, Page, expect, sync_playwright

chromium, url, admin = sys.argv[1:]
api = Api(url, admin)


def rows(page: Page) -> Locator:
    return page.locator(".list tbody th")


def run_again(tenant: str, key: str, **release: str) -> None:
    api.call("DueWorkService/RunNow", tenant=tenant, key=key)
    (claim,) = api.call("AdmissionService/NextDue", tenant=tenant, max_wait="30s")["claims"]
    api.send("AdmissionService/Release", {"token": claim["permit"]["token"], **release})


def redrive(page: Page, button: str, result: str) -> None:
    page.get_by_role("button", name=button, exact=True).click()
    page.get_by_role("button", name="Confirm").click()
    expect(page.locator("#notice")).to_have_text(result)


def says_what_is_ahead_at_a_busy_key(page: Page) -> None:
    api.schedule("crawler", *(f"page-{i}" for i in range(10)), pool="hosts", keys={"host": "a"})
    api.call("AdmissionService/NextDue", "hosts", max_items=10)
    page.goto(url + "#hosts/job?tenant=crawler&key=page-9")
    expect(page.locator(".status")).to_contain_text("8 jobs of this tenant ahead of it")
    expect(page.locator(".status")).not_to_contain_text("Clears")
    page.goto(url + "#hosts/job?tenant=crawler&key=page-1")
    expect(page.locator(".status")).to_contain_text(" min")


def names_a_snooze(page: Page) -> None:
    api.schedule("sleepy", "export")
    run_again("sleepy", "export", outcome="OUTCOME_FAILED", failure_code="Timeout")
    run_again("sleepy", "export", outcome="OUTCOME_SNOOZED", next_run_in="3600s")
    page.goto(url + "#jobs/job?tenant=sleepy&key=export")
    expect(page.locator(".job h3 .tag")).to_have_text("snoozed")
    expect(page.locator(".status")).to_contain_text("Its handler snoozed it")
    expect(page.locator(".attempts")).to_contain_text("Timeout")
    expect(page.locator(".attempts").get_by_role("link")).to_have_count(0)
    page.goto(url + "#jobs/queued?tenant=sleepy")
    expect(page.locator("[data-label=due] .tag")).to_have_text("snoozed")
    run_again("sleepy", "export", outcome="OUTCOME_FAILED", failure_code="Timeout")
    page.goto(url + "#jobs/job?tenant=sleepy&key=export")
    expect(page.locator(".job h3 .tag")).to_have_text("queued")


def links_only_to_lists_with_jobs(page: Page) -> None:
    api.start("busy", "only", "worker-1")
    page.goto(url + "#jobs?show=busy")
    page.get_by_role("link", name="See its jobs").click()
    expect(rows(page)).to_have_text(["only"])
    expect(page.locator("[data-pool=done] .facts")).to_contain_text("0 dead")
    expect(page.locator("[data-pool=done] .facts").get_by_role("link")).to_have_count(0)


def redrives_a_group(page: Page) -> None:
    for key, group in (("a", "june"), ("b", "june"), ("c", "july")):
        api.kill("news", key, "Bounced", group=group)
    page.goto(url + "#jobs/groups?tenant=news")
    page.get_by_role("row", name="june").get_by_role("link", name="2").click()
    expect(rows(page)).to_have_text(["a", "b"])
    api.kill("news", "d", "Bounced")
    redrive(page, "Redrive all jobs shown", "Redrove 2 jobs.")
    assert api.keys("news", "DEAD") == ["c", "d"]


def has_one_button_for_all_dead_runs(page: Page) -> None:
    api.kill("cron", "sync", "KeyError", every="3600s")
    run_again("cron", "sync", outcome="OUTCOME_DEAD", failure_code="Timeout")
    for view in ("dead?tenant=cron", "job?tenant=cron&key=sync"):
        page.goto(f"{url}#jobs/{view}")
        expect(page.locator("tbody").get_by_role("button")).to_have_text(["Redrive all 2 runs"])
    expect(page.locator(".dead-runs tbody tr")).to_have_count(2)
    redrive(page, "Redrive all 2 runs of job sync", "Redrove 2 jobs.")


def finds_finished_jobs_by_prefix(page: Page) -> None:
    api.schedule("shop", "receipt-1", "receipt-12", pool="done")
    api.call("DueWorkService/CancelEntries", "done", tenant="shop")
    for first in range(0, 11000, 1000):  # more than the server examines in one call
        api.schedule("shop", *(f"june/{first + i}" for i in range(1000)), pool="done")
    cancelled = {"next_page_token": ""}
    while "next_page_token" in cancelled:
        token = cancelled["next_page_token"]
        cancelled = api.call("DueWorkService/CancelEntries", "done", tenant="shop", page_token=token)
    page.goto(url + "#done/search?key=receipt-1")
    expect(rows(page)).to_have_text(["receipt-1", "receipt-12"])
    page.goto(url + "#done/search?key=june/")
    expect(page.locator(".list .note a")).to_have_text(["finished"])
    page.locator(".list .note a").click()
    expect(page.get_by_role("link", name="Next")).to_be_visible()
    expect(rows(page)).to_have_count(50)


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60_000)
    signed_in = new_page(chrome)
    signed_in.goto(f"{url}#token={admin}")
    expect(signed_in.locator(".pools")).to_be_visible()
    run_checks(
        signed_in,
        says_what_is_ahead_at_a_busy_key,
        names_a_snooze,
        links_only_to_lists_with_jobs,
        redrives_a_group,
        has_one_button_for_all_dead_runs,
        finds_finished_jobs_by_prefix,
    )
    chrome.close()
