"""Finds and changes tenants in the web UI, in a real Chromium.

page_tenants.py CHROMIUM URL TOKENS FOLDER. TOKENS is JSON, by credential name. Screenshots, wide
and narrow, are left in FOLDER. The caller counts this script's writes in the audit log.
"""

import contextlib
import json
import sys
import threading

from page_api import Api, Json
from page_browser import launch, new_page, shoot, submit_token
from playwright.sync_api import Locator, Page, Route, expect, sync_playwright

chromium, url, tokens_json, folder = sys.argv[1:]
tokens = json.loads(tokens_json)
api = Api(url, tokens["setup"])
MARKUP = "<img src=icon.svg>"


def acquire(tenant: str, **fields: object) -> None:
    api.call("AdmissionService/Acquire", "api", tenant=tenant, **fields)


def wait(tenant: str) -> None:
    with contextlib.suppress(OSError):  # the node stops first
        while True:
            acquire(tenant, max_wait="60s")


def fill() -> None:
    acquire("acme", cost=85000, costs={"money": 150_000_000})
    acquire("initech", cost=1000, costs={"money": 1_250_000})
    acquire("hooli", cost=12)
    api.schedule("hooli", "a", "b", pool="api", due_at="2100-01-01T00:00:00Z")
    threading.Thread(target=wait, args=["hooli"], daemon=True).start()
    for start in range(0, 100_000, 1000):
        tenants = [{"id": f"t{i:05}", "plan": "" if i % 1500 else "pro"} for i in range(start, start + 1000)]
        api.call("PolicyService/PutTenants", "crowd", rows=[{"tenant": t} for t in tenants])


def status(tenant: str, pool: str = "api") -> Json:
    return dict(api.call("StatusService/GetTenant", pool, tenant=tenant)["tenant"])


def sign_in(page: Page, name: str, view: str) -> None:
    page.goto(url + view)
    if page.evaluate("sessionStorage.getItem('admit-token')"):
        page.evaluate("sessionStorage.clear()")
        page.reload()
    submit_token(page, tokens[name])


def names(page: Page) -> Locator:
    return page.locator(".list tbody th a")


def row(page: Page, tenant: str) -> Locator:
    return page.locator(f".list tr[data-key='{tenant}']")


def setting(page: Page, name: str) -> Locator:
    """Returns a setting's value and source."""
    return page.locator(f".settings tr[data-key='{name}'] td:not([data-label=actions])")


def ask(page: Page, button: str) -> None:
    page.get_by_role("button", name=button, exact=True).press("Enter")


def type_in(page: Page, text: str) -> None:
    """Replaces the text of the field that has the focus, and submits."""
    page.keyboard.press("ControlOrMeta+a")
    page.keyboard.type(text + "\n")


def confirm(page: Page, result: str) -> None:
    page.get_by_role("button", name="Confirm").press("Enter")
    expect(page.locator("#notice")).to_have_text(result)


def refreshed(page: Page, method: str) -> None:
    for _ in range(2):  # the first answer is drawn before the second call
        with page.expect_response(lambda r: r.url.endswith(method)):
            pass


def lists(page: Page) -> None:
    page.get_by_role("link", name="Tenants", exact=True).click()
    expect(names(page)).to_have_text(["initech", "acme", "hooli", "bad-actor", "billing+eu@globex.example"])
    expect(row(page, "acme").locator("[data-label=plan]")).to_have_text("pro")
    expect(row(page, "acme").locator("[data-label=permits]")).to_have_text("1 of 80 own")
    quotas = ["requests1 of 600", "monthly85,000 of 100,000", "credit150.00 of 200.00"]
    expect(row(page, "acme").locator("li")).to_have_text(quotas)
    expect(row(page, "hooli").locator("td.n")).to_have_text(["1 of 1", "1", "2"])
    shoot(page, folder, "tenants")

    page.goto(url + "#plain/tenants")
    expect(page.locator(".list thead th")).to_have_text(["tenant", "permits", "callers waiting", "jobs"])
    expect(page.locator(".filters label")).to_have_text(["ID contains"])
    names(page).click()
    expect(page.locator(".settings tbody th")).to_have_text(["permit limit", "entitled permits", "weight"])


def ranks_a_crowd(page: Page) -> None:
    nearest = [f"t{99_999 - 1000 * i}" for i in range(51)] + ["t00001"]
    for i, tenant in enumerate(nearest):
        api.call("AdmissionService/Acquire", "crowd", tenant=tenant, cost=100 - i, rate_only=True)
    page.goto(url + "#crowd/tenants")
    expect(names(page)).to_have_text(nearest[:50])
    page.get_by_role("link", name="Next").click()
    expect(names(page)).to_have_text(nearest[50:] + [f"t{i:05}" for i in range(50) if i != 1])
    page.get_by_role("link", name="Next").click()
    expect(names(page)).to_have_text([f"t{i:05}" for i in range(50, 100)])


def shows_job_tabs_once_a_worker_polls(page: Page) -> None:
    page.goto(url + "#plain")
    expect(page.locator(".tabs a")).to_have_text(["Overview", "Tenants", "Permits", "Usage"])
    expect(page.get_by_label("Find a job by key")).to_have_count(0)
    api.call("AdmissionService/NextDue", "plain", worker_id="idle")
    expect(page.locator(".tabs a")).to_have_count(9)


def says_that_a_tenant_is_loading(page: Page) -> None:
    held: list[Route] = []
    page.route("**/GetTenant", lambda route: held.append(route))
    page.goto(url + "#plain?show=solo")
    expect(page.locator("#tenant")).to_contain_text("Loading…")
    while held:
        held.pop().continue_()
    page.unroute("**/GetTenant")
    expect(page.locator("#tenant .standing")).to_be_visible()
    expect(page.locator("#tenant")).not_to_contain_text("Loading…")


def searches_a_crowd(page: Page) -> None:
    page.goto(url + "#crowd/tenants")
    page.get_by_label("ID contains").fill("T99999")
    page.keyboard.press("Enter")
    expect(names(page)).to_have_text(["t99999"])
    page.get_by_label("ID contains").fill("")
    page.get_by_label("Plan").select_option("pro")
    page.get_by_role("button", name="Filter").click()
    pro = [f"t{i:05}" for i in range(0, 100_000, 1500)]
    expect(names(page)).to_have_text(pro[:50])
    page.get_by_role("link", name="Next").click()
    expect(names(page)).to_have_text(pro[50:])
    page.get_by_role("link", name="Previous").click()
    expect(names(page)).to_have_text(pro[:50])


def drops_a_stale_search(page: Page) -> None:
    held: list[Route] = []
    page.route("**/ListTenants", lambda r: held.append(r) if "t0000" in (r.request.post_data or "") else r.continue_())
    with page.expect_request(lambda r: "t0000" in (r.post_data or "")):
        page.goto(url + "#crowd/tenants?search=t0000")
    page.get_by_label("ID contains").fill("t54321")
    page.keyboard.press("Enter")
    expect(names(page)).to_have_text(["t54321"])
    held[0].continue_()
    refreshed(page, "QueueHealth")
    assert len(held) == 1 and names(page).all_inner_texts() == ["t54321"], held
    page.unroute("**/ListTenants")


def refresh_keeps_the_text_and_the_focus(page: Page) -> None:
    page.goto(url + "#api/tenants")
    page.get_by_label("ID contains").fill("half-typ")
    api.call("PolicyService/PutTenants", "api", rows=[{"tenant": {"id": "aaa"}}])
    expect(names(page).nth(3)).to_have_text("aaa")
    expect(page.get_by_label("ID contains")).to_be_focused()
    row(page, "bad-actor").get_by_role("link").focus()
    api.call("PolicyService/PutTenants", "api", rows=[{"tenant": {"id": "aaa"}, "remove": True}])
    expect(names(page).nth(3)).to_have_text("bad-actor")
    expect(names(page).nth(3)).to_be_focused()
    expect(page.get_by_label("ID contains")).to_have_value("half-typ")


def changes_limits(page: Page) -> None:
    page.goto(url + "#api/tenants?show=acme")
    expect(setting(page, "permit limit")).to_have_text(["80", "own"])
    expect(setting(page, "bucket monthly")).to_have_text(["100,000 per month", "plan"])
    ask(page, "Change bucket requests of acme")
    page.keyboard.type("90")
    refreshed(page, "GetTenant")
    page.keyboard.type("0")
    shoot(page, folder, "change")
    page.keyboard.press("Enter")
    expect(setting(page, "bucket requests")).to_have_text(["900, refills 1 every 365 d", "own capacity"])
    expect(page.get_by_role("button", name="Change bucket requests")).to_be_focused()
    assert status("acme")["own"]["buckets"] == {"requests": {"capacity": "900"}}
    shoot(page, folder, "tenant")

    ask(page, "Change bucket credit of acme")
    type_in(page, "9007199254.740991")  # a float makes this ...992
    expect(setting(page, "bucket credit").first).to_have_text("9,007,199,254.740991 per month")
    assert status("acme")["own"]["buckets"]["credit"] == {"capacity": "9007199254740991"}
    ask(page, "Revert bucket credit of acme")
    confirm(page, "Reverted the bucket credit of acme.")
    expect(setting(page, "bucket credit")).to_have_text(["200.00 per month", "plan"])

    ask(page, "Change entitled permits of acme")
    for text, error in (("0", "Nothing was changed"), (MARKUP, f"got “{MARKUP}”"), ("81", "0 to 80")):
        type_in(page, text)
        expect(page.locator("#confirm [role=alert]")).to_contain_text(error)
    type_in(page, "8")
    expect(setting(page, "entitled permits")).to_have_text(["8", "own"])

    page.goto(url + "#api/tenants?show=bad-actor")
    ask(page, "Change bucket requests of bad-actor")
    type_in(page, "5")
    expect(setting(page, "bucket requests").first).to_contain_text("5, refills 1")


def changes_every_kind_of_limit(page: Page) -> None:
    period = {"bucket": "trial", "start": "2025-03-17T12:00:00Z", "top_up": 700, "refunded": 200}
    api.call("PolicyService/SetBillingPeriod", "kinds", tenant="acme", **period)
    page.goto(url + "#kinds/tenants?show=acme")
    for text in ("0 of 600", "billing period since Mar 1", "with a top-up of 700, of which 200 refunded"):
        expect(page.locator("#tenant .gauges")).to_contain_text(text)
    expect(setting(page, "bucket trial").first).to_have_text("100 in total")
    expect(page.locator("#tenant .gauges")).to_contain_text("refills 0.25 every 1 h")
    expect(page.get_by_role("button", name="Credit bucket streams")).to_have_count(0)
    for name, value in (
        ("bucket sliding", "7 in any 1 min"),
        ("bucket streams", "7 at a time"),
        ("bucket trial", "7 in total"),
        ("bucket spend", "7.00, refills 0.25 every 1 h"),
        ("bucket beta", "7, refills 5 every 1 s"),
        ("permit limit in lane bulk and below", "7"),
    ):
        ask(page, f"Change {name} of acme")
        type_in(page, "7")
        expect(setting(page, name).first).to_have_text(value)


def changes_a_plan_and_pauses(page: Page) -> None:
    page.goto(url + "#api/tenants?show=initech")
    ask(page, "Change plan of initech")
    page.keyboard.press("ArrowDown")
    confirm(page, "Changed the plan of initech.")
    expect(row(page, "initech").locator("li").nth(1)).to_have_text("monthly1,000 of 100,000")
    ask(page, "Revert plan of initech")
    confirm(page, "Reverted the plan of initech.")
    expect(setting(page, "plan")).to_have_text(["free", "default"])
    for verb, tags in (("Pause", ["paused"]), ("Resume", [])):
        ask(page, f"{verb} tenant initech")
        confirm(page, f"{verb}d tenant initech.")
        expect(row(page, "initech").locator("th .tag")).to_have_text(tags)


def credits_once(page: Page) -> None:
    page.goto(url + "#api/tenants?show=acme")
    ask(page, "Credit bucket credit of acme")
    for text in ("1,50", "0.0000001", "-1", "0", "1e3"):
        type_in(page, text)
        expect(page.locator("#confirm [role=alert]")).to_contain_text(f"got “{text}”")
    page.get_by_label("Amount").fill("8.2")  # 8.2 * 1e6 is 8199999.999999999
    page.get_by_role("button", name="Confirm").evaluate("yes => { yes.click(); yes.click(); }")
    notice = page.locator("#tenant #notice")  # outside the dialog it would be covered
    expect(notice).to_have_text("Credited 8.20 to acme. Bucket credit has 58.20 of 200.00 left.")

    def lose_the_answer(route: Route) -> None:
        route.fetch()
        route.abort()

    page.route("**/CreditBucket", lose_the_answer)
    ask(page, "Credit bucket credit of acme")
    type_in(page, "1")
    expect(page.locator("#confirm [role=alert]")).to_contain_text("another would count twice")
    expect(page.get_by_role("button", name="Confirm")).to_be_disabled()
    page.get_by_label("Amount").press("Enter")
    shoot(page, folder, "credit")
    page.keyboard.press("Escape")
    page.unroute("**/CreditBucket")
    assert status("acme")["buckets"][2]["level"] == "59200000"

    ask(page, "Credit bucket requests of acme")
    type_in(page, "500")
    expect(page.locator("#notice")).to_contain_text("Credited 1 to acme.")


def opens_a_new_tenant(page: Page) -> None:
    for pool, button, plan in (("api", "Change plan of newco", "pro"), ("closed", "Set the plan of newco", "basic")):
        page.goto(f"{url}#{pool}/tenants?search=newco")
        page.get_by_role("link", name="Open “newco”").click()
        ask(page, button)
        page.locator("#confirm select").select_option(plan)
        confirm(page, "Changed the plan of newco.")
        expect(setting(page, "plan")).to_have_text([plan, "own"])
        page.keyboard.press("Escape")
        expect(names(page)).to_have_text(["newco"])
    page.get_by_label("ID contains").fill(MARKUP)
    page.keyboard.press("Enter")
    page.get_by_role("link", name=f"Open “{MARKUP}”").click()
    expect(page.locator("#tenant [role=alert]")).to_contain_text("tenant")
    expect(page.locator("main img, dialog img")).to_have_count(0)


def deletes_a_tenant(page: Page) -> None:
    for pool in ("api", "plain"):
        api.schedule("leaver", "a", "b", pool=pool, due_at="2100-01-01T00:00:00Z")
    token = api.call("AdmissionService/Acquire", "plain", tenant="leaver")["decision"]["permit"]["token"]
    page.goto(url + "#api/tenants?show=leaver")
    ask(page, "Delete tenant leaver")
    expect(page.locator("#confirm")).to_contain_text("Pool api: jobs 2, tenant state 1.")
    expect(page.locator("#confirm")).to_contain_text("Pool plain: jobs 2, permits 1, tenant state 1.")
    type_in(page, "leave")
    expect(page.locator("#confirm [role=alert]")).to_have_text("Type “leaver” to confirm.")
    shoot(page, folder, "delete-tenant")
    page.get_by_label("Type the tenant").fill("leaver")
    confirm(page, "Deleted tenant leaver.")
    expect(page.locator("#tenant")).to_contain_text("This pool has no tenant with this ID")
    assert status("leaver", "plain")["entries"] == "2"

    ask(page, "Delete tenant leaver")
    page.get_by_label("Delete from").select_option("every pool")
    page.get_by_label("Type the tenant").fill("leaver")
    confirm(page, "Tenant leaver is being deleted. That waits for the end of 1 permit.")
    assert "entries" not in status("leaver", "plain")
    api.send("AdmissionService/Release", {"token": token, "outcome": "OUTCOME_DONE"})
    page.keyboard.press("Escape")


def others_only_read(page: Page) -> None:
    for name, source in (("reader", "plan"), ("one-pool", "plan"), ("dispatcher", "plan or default")):
        sign_in(page, name, "#api/tenants?plan=pro&show=acme")
        expect(names(page)).to_have_text(["acme", "newco"])
        expect(setting(page, "bucket monthly")).to_have_text(["100,000 per month", source])
        expect(page.locator(".filters [name=plan]")).to_have_value("pro")
        expect(page.locator(".action")).to_have_count(0)
    sign_in(page, "one-pool", "#crowd/tenants")
    expect(page.locator("main")).to_contain_text("There is no pool “crowd”")


def look(page: Page) -> None:
    wrong: list[str] = []
    page.on("pageerror", lambda error: wrong.append(str(error)))
    page.on("console", lambda line: wrong.append(line.text) if "Content Security Policy" in line.text else None)
    sign_in(page, "olivia", "#api")
    lists(page)
    shows_job_tabs_once_a_worker_polls(page)
    says_that_a_tenant_is_loading(page)
    searches_a_crowd(page)
    drops_a_stale_search(page)
    ranks_a_crowd(page)
    refresh_keeps_the_text_and_the_focus(page)
    changes_limits(page)
    changes_every_kind_of_limit(page)
    changes_a_plan_and_pauses(page)
    credits_once(page)
    opens_a_new_tenant(page)
    deletes_a_tenant(page)
    others_only_read(page)
    assert not wrong, wrong


with sync_playwright() as playwright:
    fill()
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    look(new_page(chrome, viewport={"width": 1280, "height": 800}, ignore_https_errors=True))  # the test's own CA
    chrome.close()
