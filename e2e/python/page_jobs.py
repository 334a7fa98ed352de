"""Finds, lists and changes jobs in the web UI, in a real Chromium.

page_jobs.py CHROMIUM URL ADMIN_TOKEN FOLDER. Screenshots of each view, wide and narrow, are left in FOLDER.
"""

import contextlib
import re
import sys
import threading

from page_api import Api
from page_browser import launch, new_page, shoot
from playwright.sync_api import Locator, Page, expect, sync_playwright

chromium, url, admin, folder = sys.argv[1:]
api = Api(url, admin)
MARKUP = "<img src=icon.svg>"


def rows(page: Page) -> Locator:
    return page.locator(".list tbody th")


def ask(page: Page, button: str) -> Locator:
    page.get_by_role("button", name=button, exact=True).click()
    return page.locator("#confirm")


def confirm(page: Page, result: str) -> None:
    page.get_by_role("button", name="Confirm").click()
    expect(page.locator("#notice")).to_have_text(result)


def act(page: Page, button: str, result: str) -> None:
    ask(page, button)
    confirm(page, result)


def redrives(page: Page) -> None:
    for key in ("job-10", "job-1", "job-2", "job-3"):
        api.kill("acme", key, "TimeoutError", worker=MARKUP)
    api.kill("acme", "job-20", "KeyError")
    api.kill("globex", "job-2", "TimeoutError")
    page.goto(f"{url}#token={admin}")
    page.get_by_role("link", name="6 dead").click()
    expect(rows(page)).to_have_text(["job-1", "job-10", "job-2", "job-20", "job-3", "job-2"])
    expect(page.locator(".list tbody tr").first).to_contain_text(MARKUP)
    expect(page.locator("main img")).to_have_count(0)
    shoot(page, folder, "dead")

    page.get_by_label("Tenant", exact=True).fill("acme")
    page.keyboard.press("Enter")
    expect(rows(page)).to_have_count(5)
    question = ask(page, "Redrive job job-1")
    expect(question).to_contain_text(re.compile(r"1 dead job of .*: job-1\."))
    shoot(page, folder, "confirm")
    page.keyboard.press("Enter")  # Back has the focus
    act(page, "Redrive job job-2", "Redrove 1 job.")
    expect(rows(page)).to_have_text(["job-1", "job-10", "job-20", "job-3"])
    assert api.keys("acme", "QUEUED") == ["job-2"] and api.keys("globex", "DEAD") == ["job-2"]

    page.get_by_role("link", name="TimeoutError").first.click()
    expect(rows(page)).to_have_text(["job-1", "job-10", "job-3", "job-2"])
    api.kill("initech", "late", "TimeoutError")  # is not shown
    expect(ask(page, "Redrive all jobs shown")).to_contain_text("4 dead jobs")
    confirm(page, "Redrove 4 jobs.")
    expect(rows(page)).to_have_text(["late"])
    assert api.keys("acme", "DEAD") == ["job-20"]

    expect(ask(page, "Redrive job late")).to_contain_text("1 dead job")
    api.call("DueWorkService/Unschedule", tenant="initech", key="late")
    api.kill("initech", "late-2", "TimeoutError")
    page.get_by_role("button", name="Confirm").click()
    expect(page.locator("#confirm")).to_contain_text("nothing was redriven")
    assert api.keys("initech", "DEAD") == ["late-2"]
    page.keyboard.press("Escape")


def redrives_a_run_of_a_recurring_job(page: Page) -> None:
    api.kill("cron", "sync", "KeyError", every="3600s")
    page.goto(url + "#jobs/job?tenant=cron&key=sync")
    expect(page.locator(".status")).to_contain_text("Due in")
    expect(page.locator(".dead-runs tbody tr")).to_contain_text(["KeyError"])
    act(page, "Redrive job sync", "Redrove 1 job.")
    expect(page.locator(".dead-runs")).to_have_count(0)


def runs_now_and_cancels_dead_runs(page: Page) -> None:
    api.kill("feeds", "poll", "KeyError", every="3600s")
    page.goto(url + "#jobs/job?tenant=feeds&key=poll")
    expect(ask(page, "Run now job poll")).to_contain_text("It keeps its schedule.")
    shoot(page, folder, "run-now")
    confirm(page, "Job poll is due now.")
    expect(page.locator(".status")).to_contain_text("it waits for a worker to ask")
    expect(page.get_by_role("button", name="Run now")).to_have_count(0)
    (claim,) = api.call("AdmissionService/NextDue", tenant="feeds")["claims"]

    expect(ask(page, "Cancel job poll")).to_contain_text("Its dead runs are removed too.")
    confirm(page, "Cancelled job poll. A worker has it, and may still finish it.")
    expect(page.locator(".dead-runs")).to_have_count(0)
    assert api.keys("feeds", "DEAD") == []

    api.schedule("feeds", "poll")
    page.reload()
    expect(page.locator(".status")).to_contain_text("another run of this key has not ended")
    expect(page.locator(".job-limits .blocks")).to_contain_text("the other run of this key ending")
    shoot(page, folder, "same-key")
    api.send("AdmissionService/Release", {"token": claim["permit"]["token"]})
    api.call("DueWorkService/Unschedule", tenant="feeds", key="poll")


def shows_job_tabs_for_finished_jobs(page: Page) -> None:
    page.goto(url + "#tight/finished")
    expect(page.locator(".list")).to_contain_text("apply the policy again, without finished_jobs: {max_count: 0}")
    api.schedule("acme", "once", pool="done")
    api.call("DueWorkService/Unschedule", "done", tenant="acme", key="once")
    page.goto(url + "#done")
    page.reload()
    page.get_by_role("link", name="Finished").click()
    expect(rows(page)).to_have_text(["once"])


def pages_and_goes_back(page: Page) -> None:
    keys = [f"mail-{i}" for i in range(1, 111)]
    api.schedule("bulk", *keys, "mail-", category="report")
    page.goto(url + "#jobs/queued?tenant=bulk")
    expect(rows(page)).to_have_text(keys[:50])
    page.get_by_role("link", name="Next").click()
    expect(rows(page)).to_have_text(keys[50:100])
    page.get_by_role("link", name="Next").click()
    expect(rows(page)).to_have_text([*keys[100:], "mail-"])
    shoot(page, folder, "queued")
    page.get_by_role("link", name="Previous").click()
    expect(rows(page)).to_have_text(keys[50:100])
    page.reload()
    expect(rows(page)).to_have_text(keys[50:100])
    page.go_back()
    expect(rows(page)).to_have_count(11)
    page.go_forward()
    expect(rows(page)).to_have_text(keys[50:100])

    asked: list[str] = []
    page.on("request", lambda request: asked.append(request.url.rsplit("/")[-1]))
    while asked.count("QueueHealth") < 3:
        page.wait_for_event("request")
    assert "ListEntries" not in asked, "a list is read again by itself"

    page.get_by_label("Find a job by key").fill("mail-")  # the last of its 111 matches
    page.keyboard.press("Enter")
    expect(rows(page).first).to_have_text("mail-")
    page.get_by_label("Find a job by key").fill("job-2")
    page.keyboard.press("Enter")
    expect(rows(page)).to_have_text(["job-2", "job-2", "job-20"])
    shoot(page, folder, "search")
    page.go_back()
    expect(page.get_by_label("Key starts with")).to_have_value("mail-")
    page.get_by_label("Find a job by key").fill(MARKUP + "€")  # no key has that symbol
    page.keyboard.press("Enter")
    expect(page.locator(".list [role=alert]")).to_contain_text("key_prefix")
    page.goto(url + "#gone%/dead")
    expect(page.locator("main")).to_contain_text("There is no pool “gone%”")


def names_a_paused_group(page: Page) -> None:
    api.schedule("promo", "offer", group="june")
    api.call("PolicyService/Pause", group={"tenant": "promo", "group": "june"})
    page.goto(url + "#jobs")
    expect(page.get_by_role("table", name="Held tenants")).to_contain_text("group june is paused")
    shoot(page, folder, "group-held")
    page.goto(url + "#jobs/queued?tenant=promo")
    expect(page.locator(".list")).to_contain_text("group june paused")
    page.locator(".list").get_by_text("promo", exact=True).click()
    panel = page.locator("#tenant")
    expect(panel).to_contain_text("Due jobs of group june wait until it is resumed.")
    shoot(page, folder, "group-tenant")
    act(page, "Resume group june", "Resumed group june.")
    expect(panel).not_to_contain_text("until it is resumed")
    expect(panel.get_by_role("button", name="Pause group june")).to_be_visible()
    page.get_by_role("button", name="Close").click()
    act(page, "Cancel job offer", "Cancelled job offer.")


def shows_the_progress_of_groups(page: Page) -> None:
    api.kill("mailer", "bounced", "invalid", group="april")
    token = api.start("mailer", "sending", "worker-1", group="april")
    api.schedule("mailer", "later-1", "later-2", group="april", due_in="3600s")
    for week in range(10):
        api.schedule("mailer", f"digest-{week}", group=f"week-{week}", due_in="3600s")
    page.goto(url + "#jobs?show=mailer")
    april = page.get_by_role("table", name="Groups").get_by_role("row", name="april")
    expect(april.locator("td")).to_have_text(["2", "1", "1", "Pause group"])
    shoot(page, folder, "group-progress")
    page.get_by_role("link", name="All groups").click()
    expect(rows(page)).to_have_count(11)
    api.send("AdmissionService/Release", {"token": token, "outcome": "OUTCOME_DONE"})
    expect(april.locator("td")).to_have_text(["2", "0", "1", "Pause group"])
    shoot(page, folder, "groups")
    april.get_by_role("link", name="2").click()
    expect(rows(page)).to_have_text(["later-1", "later-2"])
    api.call("DueWorkService/CancelEntries", tenant="mailer")


def explains_revokes_and_cancels(page: Page) -> None:
    order = {"lock_key": "order:7", "ordered": True, "group": "checkout"}
    token = api.start("shop", "charge+1", "worker-7", **order)
    api.schedule("shop", "ship/1", **order)
    page.goto(url + "#jobs/job?tenant=shop&key=ship/1")
    expect(page.locator(".status")).to_contain_text("ordered behind 1 job with the same lock key")
    shoot(page, folder, "job-waiting")
    act(page, "Pause group checkout", "Paused group checkout.")
    expect(page.locator(".status")).to_contain_text("Its group checkout is paused")
    act(page, "Resume group checkout", "Resumed group checkout.")
    page.locator(".status").get_by_role("link", name="charge+1").click()
    expect(page.locator(".status")).to_contain_text(re.compile("Running on worker-7 since .+ Its permit expires in"))
    shoot(page, folder, "job-running")
    page.get_by_role("link", name="Running", exact=True).click()
    expect(rows(page)).to_have_text(["charge+1"])
    shoot(page, folder, "running")
    ask(page, "Revoke the permit of charge+1")
    page.get_by_role("button", name="Confirm").click()
    expect(page.locator(".list")).to_contain_text("No running jobs")
    assert "LOST" in str(api.send("AdmissionService/Renew", {"tokens": [token]})["results"])
    page.go_back()
    expect(page.locator(".attempts tbody tr")).to_have_text([re.compile("#1.*EXPIRED.*admit.revoked.*worker-7")])
    shoot(page, folder, "job-retry")
    act(page, "Cancel job charge+1", "Cancelled job charge+1.")
    expect(page.locator(".job h3 .tag")).to_have_text("cancelled")
    assert api.keys("shop", "QUEUED") == ["ship/1"]

    for worker in ("worker-8", "worker-9"):
        api.call("AdmissionService/Acquire", tenant="shop", worker_id=worker)
    page.get_by_role("link", name="Permits", exact=True).click()
    expect(rows(page)).to_have_count(2)
    shoot(page, folder, "permits")
    act(page, "Revoke worker worker-8", "Revoked 1 permit.")
    assert [p["worker_id"] for p in api.call("StatusService/ListPermits")["permits"]] == ["worker-9"]


def pauses_and_resumes(page: Page) -> None:
    page.goto(url + "#jobs")
    act(page, "Pause lane urgent", "Paused lane urgent.")
    assert api.health()["lanes"][0].get("paused")
    act(page, "Resume lane urgent", "Resumed lane urgent.")
    assert not api.health()["lanes"][0].get("paused")

    held = page.locator(".held [data-key='bulk bulk']")
    act(page, "Pause bucket provider", "Paused bucket provider.")
    expect(held).to_contain_text(re.compile("PROVIDER_PAUSED.*when resumed"))
    shoot(page, folder, "overview")
    held.get_by_role("link").click()
    tenant = page.locator("#tenant")
    expect(tenant.locator(".blocks").first).to_contain_text("an operator resuming it")
    expect(tenant).not_to_contain_text("a release")
    act(page, "Pause tenant bulk", "Paused tenant bulk.")
    page.reload()
    expect(tenant.locator("[data-why=bulk]")).to_contain_text("Clears when it is resumed")
    shoot(page, folder, "tenant")
    act(page, "Resume tenant bulk", "Resumed tenant bulk.")
    page.go_back()
    expect(tenant).to_be_hidden()
    act(page, "Resume bucket provider", "Resumed bucket provider.")
    expect(held).to_contain_text(re.compile("WORKER_WAIT.*on a claim"))
    expect(page.locator(".reasons [data-key=REASON_WORKER_WAIT]")).to_have_text("WORKER_WAIT")


def knows_no_imaginary_tenant(page: Page) -> None:
    page.get_by_label("Find a tenant").fill("job-20")
    page.get_by_role("link", name="Look up “job-20”").click()
    expect(page.locator("#tenant")).to_contain_text("no tenant with this ID")
    expect(page.locator("#tenant .standing")).to_have_count(0)
    page.get_by_role("link", name="Search for a job with this key").click()
    rows(page).get_by_role("link", name="job-20").click()
    expect(page.locator(".status")).to_contain_text("DEAD with KeyError")
    shoot(page, folder, "job-dead")


def shows_waits(page: Page) -> None:
    def wait(pool: str, tenant: str, category: str = "") -> None:
        with contextlib.suppress(OSError):
            while True:
                api.call("AdmissionService/Acquire", pool, tenant=tenant, category=category, max_wait="60s")

    token = api.call("AdmissionService/Acquire", "tight", tenant="acme")["decision"]["permit"]["token"]
    api.send("AdmissionService/Release", {"token": token})
    page.goto(url + "#tight")
    expect(page.locator(".limits summary")).to_be_visible()
    expect(page.locator(".limits li").first).to_be_hidden()
    api.call("AdmissionService/Acquire", "tight", tenant="acme")
    for _ in range(3):
        threading.Thread(target=wait, args=("tight", "acme"), daemon=True).start()
    summary = page.locator(".summary")
    expect(summary).to_contain_text(re.compile(r"^3 callers are waiting. The longest wait is [\d.]+ m?s"))
    api.schedule("acme", *"abcdefghi", pool="tight", due_at="2020-01-01T00:00:00Z")
    expect(page.locator(".lanes dt")).to_have_text(["ready", "longest wait", "permits", "callers waiting"])
    expect(page.locator(".lanes dd")).to_have_text(["12", re.compile(r"^\d{4,} d"), "1", "3"])
    expect(page.locator(".limits [data-key=entries]")).to_be_visible()  # 9 of 10
    expect(page.locator(".limits [data-key=ended_permits]")).to_have_count(0)  # full, as in every busy pool
    shoot(page, folder, "waiting")

    # A caller that its tenant's own limit holds is not ready, but has an age.
    api.call("PolicyService/UpdateTenant", tenant={"id": "shop", "max_active": 1})
    threading.Thread(target=wait, args=("jobs", "shop", "otp"), daemon=True).start()
    page.goto(url + "#jobs")
    expect(page.locator("[data-lane=urgent] dd")).to_have_text(["0", re.compile(r"^\d"), "0", "1"])


def charts_follow_the_period(page: Page) -> None:
    """The node is younger than a minute, so its samples are replaced with ten minutes of them."""
    samples = [{"ago": f"{ago}s", "lanes": [{"lane": "urgent"}]} for ago in range(600, 0, -5)]
    traffic = [{"time": f"2020-01-01T00:{s // 60:02}:{s % 60:02}Z", "interval": "5s"} for s in range(0, 601, 5)]
    page.route("**/LaneHistory", lambda route: route.fulfill(json={"samples": samples}))
    page.route("**/TopShed", lambda route: route.fulfill(json={"traffic": {"samples": traffic}}))
    page.goto(url + "#jobs")
    page.reload()
    for period, seconds in (("15 minutes", r"^6\d\d$"), ("1 minute", r"^(5\d|60)$")):
        page.get_by_role("button", name=period, exact=True).click()
        for chart in (".traffic .chart", "[data-lane=urgent] .chart"):
            expect(page.locator(chart).first).to_have_attribute("data-goes-back", re.compile(seconds))


def redrives_one_page(page: Page) -> None:
    for i in reversed(range(52)):
        api.kill("paged", f"p-{i:02}", "TimeoutError")
    page.goto(url + "#jobs/dead?tenant=paged")
    act(page, "Redrive all jobs shown", "Redrove 50 jobs.")
    assert api.keys("paged", "DEAD") == ["p-50", "p-51"]


def finds_a_finished_job(page: Page) -> None:
    page.goto(url + "#jobs/job?tenant=billing&key=invoice%2B7")
    expect(page.locator(".status")).to_contain_text("has no job with this key")
    expect(page.locator(".status")).to_contain_text("may have ended")
    token = api.start("billing", "invoice+7", MARKUP)
    page.goto(url + "#jobs/running?tenant=billing")
    expect(page.locator("[data-label='running for']")).to_have_text(re.compile(r"^[\d.]+ m?s$"))
    api.send("AdmissionService/Release", {"token": token})
    page.get_by_role("link", name="Finished").click()
    expect(page.locator("[data-label='outcome']").first).to_have_text("done")
    shoot(page, folder, "finished")
    page.goto(url + "#jobs/search?key=invoice%2B7")
    expect(rows(page)).to_have_text(["invoice+7"])
    page.get_by_role("link", name="invoice+7").click()
    expect(page.locator(".job h3 .tag")).to_have_text("done")
    expect(page.locator(".job dl")).to_contain_text(MARKUP)
    expect(page.get_by_role("link", name="Logs")).to_have_attribute("href", "https://logs.example/?q=invoice%2B7")
    shoot(page, folder, "done")


def shows_a_throttled_job(page: Page) -> None:
    token = api.start("limited", "code", "worker-1", category="otp")
    release = {"token": token, "outcome": "OUTCOME_THROTTLED", "retry_after": "600s", "tenant_only": True}
    api.send("AdmissionService/Release", release)
    page.goto(url + "#jobs")
    expect(page.locator("[data-lane=urgent] [data-field=retrying]")).to_have_text("1")
    expect(page.locator("[data-lane=urgent] [data-field=wait]")).to_have_text(re.compile(r"^\d"))
    shoot(page, folder, "retrying")
    page.goto(url + "#jobs/job?tenant=limited&key=code")
    expect(page.locator(".throttles")).to_contain_text(re.compile(r"429 for this job once.*first due at .*\d"))
    shoot(page, folder, "job-throttled")
    api.call("DueWorkService/Unschedule", tenant="limited", key="code")


def explains_a_late_job(page: Page) -> None:
    def run(**release: str) -> None:
        (claim,) = api.call("AdmissionService/NextDue", tenant="slow", max_wait="30s")["claims"]
        api.send("AdmissionService/Release", {"token": claim["permit"]["token"], **release})

    token = api.start("slow", "receipt", "worker-1")
    api.send("AdmissionService/Release", {"token": token, "outcome": "OUTCOME_THROTTLED", "tenant_only": True})
    run(outcome="OUTCOME_DEAD", failure_code="http.500")
    page.goto(url + "#jobs/job?tenant=slow&key=receipt")
    delays = re.compile(r"waited\d.*429s1")
    expect(page.locator(".job dl")).to_contain_text(delays)
    page.get_by_role("button", name="Cancel job receipt").click()
    api.call("DueWorkService/Redrive", filter={"tenant": "slow"})
    run()
    page.get_by_role("button", name="Confirm").click()
    expect(page.get_by_role("dialog")).to_contain_text("the job has ended as DONE")
    page.get_by_role("button", name="Back").click()
    expect(page.locator(".job dl")).to_contain_text("last failure codehttp.500")
    expect(page.locator(".job dl")).to_contain_text(delays)
    shoot(page, folder, "job-late")
    page.goto(url + "#jobs/finished?tenant=slow")
    expect(page.locator("[data-label='outcome']")).to_have_text("done after http.500")
    expect(page.locator("[data-label='429s']")).to_have_text("1")
    shoot(page, folder, "finished-late")


def look(page: Page) -> None:
    wrong: list[str] = []
    page.on("pageerror", lambda error: wrong.append(str(error)))
    page.on("console", lambda line: wrong.append(line.text) if "Content Security Policy" in line.text else None)
    redrives(page)
    redrives_a_run_of_a_recurring_job(page)
    runs_now_and_cancels_dead_runs(page)
    pages_and_goes_back(page)
    explains_revokes_and_cancels(page)
    shows_a_throttled_job(page)
    names_a_paused_group(page)
    shows_the_progress_of_groups(page)
    pauses_and_resumes(page)
    knows_no_imaginary_tenant(page)
    shows_waits(page)
    redrives_one_page(page)
    finds_a_finished_job(page)
    explains_a_late_job(page)
    shows_job_tabs_for_finished_jobs(page)
    charts_follow_the_period(page)
    expect(page.locator("#trouble")).to_be_hidden()
    assert not wrong, wrong


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    look(new_page(chrome, viewport={"width": 1280, "height": 800}))
    chrome.close()
