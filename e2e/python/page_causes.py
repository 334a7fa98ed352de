"""Checks what the web UI says about why work waits: page_causes.py CHROMIUM URL ADMIN_TOKEN."""

import contextlib
import re
import sys
import threading
import time
from datetime import UTC, datetime, timedelta

from page_api import Api
from page_browser import launch, new_page
from playwright.sync_api import Page, Route, expect, sync_playwright

chromium, url, admin = sys.argv[1:]
api = Api(url, admin)


def call(pool: str, tenant: str, category: str = "", **release: str) -> None:
    permit = api.call("AdmissionService/Acquire", pool, tenant=tenant, category=category, max_wait="30s")
    api.send("AdmissionService/Release", {"token": permit["decision"]["permit"]["token"], **release})


def queue_caller(pool: str, tenant: str) -> None:
    def wait() -> None:
        with contextlib.suppress(OSError):
            while True:
                api.call("AdmissionService/Acquire", pool, tenant=tenant, max_wait="60s")

    threading.Thread(target=wait, daemon=True).start()


def prepare() -> None:
    for _ in range(3):
        call("recovered", "acme", outcome="OUTCOME_THROTTLED")
    call("kinds", "acme", "export")
    api.schedule("acme", "report", pool="kinds", category="export")
    call("kinds", "idle", "export")
    call("email", "acme")
    call("paused", "acme", outcome="OUTCOME_THROTTLED", retry_after="600s")
    for pool in ("email", "paused"):
        queue_caller(pool, "acme")
        api.schedule("other", "later", pool=pool, due_in="3600s")
    late = (datetime.now(UTC) - timedelta(hours=2)).isoformat()
    for key, due in (("failed", {"due_at": late}), ("throttled", {})):
        token = api.start("acme", key, "w", **due)
        api.send("AdmissionService/Release", {"token": token, "outcome": "OUTCOME_" + key.upper()})
    api.schedule("acme", "untried", due_in="3600s")
    api.call("AdmissionService/Acquire", "hosts", tenant="acme", keys={"host": "a"})
    api.schedule("other", "page", pool="hosts", keys={"host": "a"})
    api.call("AdmissionService/Acquire", "hosts", tenant="late", keys={"host": "a"})
    api.kill("bank", "code", "late", deadline_in="3600s")
    api.kill("bank", "letter", "late")
    for key, code in (("slow", "Timeout"), ("first", "http.500"), ("second", "http.500")):
        api.schedule("acme", key, pool="failing")
        (claim,) = api.call("AdmissionService/NextDue", "failing", max_wait="30s")["claims"]
        release = {"token": claim["permit"]["token"], "outcome": "OUTCOME_FAILED", "failure_code": code}
        api.send("AdmissionService/Release", release)
    api.schedule("acme", "hangs", "waits", pool="hung")
    api.call("AdmissionService/NextDue", "hung", max_wait="30s")
    api.schedule("acme", "unclaimed", pool="unserved")


def names_a_bucket_with_categories(page: Page) -> None:
    for tenant, subject in (("acme", "Its next waiting work"), ("idle", "A new request")):
        page.goto(f"{url}#kinds?show={tenant}")
        why = page.locator("#tenant [data-why='default export']")
        expect(why.locator(".blocks")).to_contain_text("exports")
        expect(why).to_contain_text(subject)


def shows_who_waits_and_on_which_bucket(page: Page) -> None:
    page.goto(url + "#email")
    row = page.locator(".held tbody tr", has_text="acme")
    expect(row).to_be_in_viewport(ratio=1)
    expect(row).to_contain_text("provider")


def says_that_all_tenants_share_a_key(page: Page) -> None:
    page.goto(url + "#hosts?period=long")
    expect(page.locator(".summary")).to_contain_text(re.compile("(by a shared limit|below their fair share): late"))
    page.goto(url + "#hosts?show=other")
    expect(page.locator("#tenant [data-why] .blocks")).to_contain_text("host key, all tenants")


def shows_a_minimum_share(page: Page) -> None:
    page.goto(url + "#hosts")
    expect(page.locator("[data-lane=low] .tag")).to_have_text("minimum share 10%")
    expect(page.locator("[data-lane=high] .tag")).to_have_count(0)


def says_when_a_pause_ends(page: Page) -> None:
    page.goto(url + "#paused")
    expect(page.locator(".held [data-label='next grant']")).to_have_text(re.compile(r"^≥ \d+ min"))
    page.goto(url + "#paused?show=other")
    expect(page.locator("#tenant [data-why] > p")).to_contain_text(re.compile(r" in \d+ min"))


def says_when_a_rate_limit_ends(page: Page) -> None:
    page.goto(url + "#email?show=acme")
    expect(page.locator("#tenant [data-why] > p")).to_contain_text(re.compile(r" in 5\d min"))
    page.goto(url + "#email?show=other")  # behind acme's caller
    expect(page.locator("#tenant [data-why] > p")).to_contain_text(re.compile(r"in 5\d min.* at the earliest"))


def says_what_outlasts_a_pause(page: Page) -> None:
    api.call("PolicyService/Pause", "kinds", tenant="idle")
    page.goto(url + "#kinds?show=idle")
    why = page.locator("#tenant [data-why='default export'] > p")
    expect(why).to_contain_text(re.compile(r"resumed, and in 5\d min"))


def counts_retries_as_late(page: Page) -> None:
    page.goto(url + "#jobs")
    expect(page.locator(".lanes [data-field=wait]")).to_contain_text("2 h")
    expect(page.locator(".summary")).to_contain_text("The longest wait is 2 h")


def links_to_the_retrying_jobs(page: Page) -> None:
    page.goto(url + "#jobs")
    link = page.locator("[data-field=retrying] a")
    expect(link).to_have_text("2")
    link.click()
    expect(page.locator(".list tbody th")).to_have_count(2)
    expect(page.locator(".list tr", has_text="throttled")).to_contain_text("throttled once")
    page.get_by_label("Tenant", exact=True).fill("acme")
    page.get_by_role("button", name="Filter").click()
    expect(page).to_have_url(re.compile("tenant=acme.*retrying="))


def warns_that_redrive_drops_the_deadline(page: Page) -> None:
    page.goto(url + "#jobs/dead")
    for key, warnings in (("letter", 0), ("code", 1)):
        page.get_by_role("button", name="Redrive job " + key).click()
        expect(page.locator("#confirm")).to_contain_text("will run again")
        expect(page.locator("#confirm p", has_text="loses its deadline")).to_have_count(warnings)
        page.keyboard.press("Escape")


def recover() -> None:
    """Lets a call succeed in a later sample than the 429s."""
    while True:
        samples = api.call("StatusService/TopShed", "recovered", samples=True)["traffic"].get("samples", [])
        if sum(int(s.get("outcomes", {}).get("throttled", 0)) for s in samples) == 3:
            break
        time.sleep(0.2)
    call("recovered", "acme")


def clears_the_banner_after_recovery(page: Page) -> None:
    page.goto(url + "#recovered?period=long")
    expect(page.locator(".outcomes")).to_contain_text("returned 429 for 3 of 4")
    expect(page.locator(".outcomes.severe")).to_have_count(0)


def a_minute_later(route: Route) -> None:
    body = route.fetch().json()
    for lane in body.get("traffic", {}).get("outcomes", []):
        lane.pop("last_minute", None)
    route.fulfill(json=body)


def names_the_failure_code_while_jobs_retry(page: Page) -> None:
    page.route("**/TopShed", a_minute_later)
    page.goto(url + "#failing")
    expect(page.locator(".outcomes.severe")).to_contain_text("3 jobs in lane default failed, most often with http.500")
    expect(page.locator(".held")).to_contain_text("3 jobs wait for a retry")
    page.get_by_role("link", name="See the jobs").click()
    expect(page.locator(".list tbody th")).to_have_count(2)
    page.goto(url + "#jobs")
    expect(page.locator(".outcomes")).to_contain_text("1 job will be retried after a 429")


def links_a_failure_code_to_its_retrying_jobs(page: Page) -> None:
    page.goto(url + "#failing/job?tenant=acme&key=slow")
    page.locator(".attempts").get_by_role("link", name="Timeout").click()
    expect(page.locator(".list tbody th")).to_have_text(["slow"])


def shows_faults_on_the_cards_of_other_pools(page: Page) -> None:
    page.goto(url + "#email")
    expect(page.locator("[data-pool=failing] [data-field=failed]")).to_have_text("3 failed: http.500")
    expect(page.locator("[data-pool=unserved] [data-field=unpolled]")).to_have_text("no worker")
    expect(page.locator("[data-pool=failing] [data-field=unpolled]")).to_have_count(0)


def says_that_nothing_succeeds(page: Page) -> None:
    page.goto(url + "#hung")
    expect(page.locator(".outcomes")).to_contain_text("Work is running, but nothing has succeeded for")


def says_that_one_lane_hangs(page: Page) -> None:
    for _ in range(200):
        call("hung", "shop")
    done = threading.Event()

    def send_codes() -> None:
        while not done.wait(1):
            call("hung", "shop", "code")

    threading.Thread(target=send_codes, daemon=True).start()
    page.goto(url + "#hung")
    expect(page.locator(".outcomes")).to_contain_text("All work in lane bulk has been running for")
    done.set()


def keeps_the_banner_away_when_idle(page: Page) -> None:
    page.route("**/TopShed", a_minute_later)
    page.goto(url + "#recovered")
    expect(page.locator(".traffic .legend")).to_be_visible()
    expect(page.locator(".outcomes")).to_have_count(0)


prepare()
with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    recover()
    failed = []
    for check in (
        names_a_bucket_with_categories,
        shows_who_waits_and_on_which_bucket,
        says_that_all_tenants_share_a_key,
        shows_a_minimum_share,
        says_when_a_pause_ends,
        says_when_a_rate_limit_ends,
        says_what_outlasts_a_pause,
        counts_retries_as_late,
        links_to_the_retrying_jobs,
        warns_that_redrive_drops_the_deadline,
        clears_the_banner_after_recovery,
        keeps_the_banner_away_when_idle,
        names_the_failure_code_while_jobs_retry,
        links_a_failure_code_to_its_retrying_jobs,
        shows_faults_on_the_cards_of_other_pools,
        says_that_nothing_succeeds,
        says_that_one_lane_hangs,
    ):
        page = new_page(chrome, viewport={"width": 1280, "height": 800})
        page.goto(url + "#token=" + admin)
        expect(page.locator(".pools")).to_be_visible()
        try:
            check(page)
        except AssertionError as error:
            failed.append(f"{check.__name__}: {error}")
        page.unroute_all(behavior="ignoreErrors")
        page.close()
    chrome.close()
    assert not failed, "\n\n".join(failed)
