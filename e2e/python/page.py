"""Looks at the page in a real Chromium, as a person would.

page.py CHROMIUM ADMITCTL ADDR URL FOLDER: the page is at URL, ADDR is the API that
admitctl asks to compare. It prints `kill` or `kill the quorum` when a node is to die, and
goes on when a line comes back. Screenshots are left in FOLDER.
"""

import json
import subprocess
import sys
import time

from page_browser import launch, new_page
from playwright.sync_api import expect, sync_playwright

chromium, admitctl, addr, url, folder = sys.argv[1:]


def api(*args):
    out = subprocess.run([admitctl, "--addr", addr, "-o", "json", *args], check=True, capture_output=True).stdout
    return json.loads(out)


def shown(page, lane, field):
    return page.locator(f"[data-lane={lane}] [data-field={field}]").inner_text().replace(",", "")


def equal_to_the_api(page):
    """The page's values are the API's."""
    pool = next(p for p in api("health")["pools"] if p["pool"] == "email")
    card = page.locator("[data-pool=email]")
    expect(card.locator("[data-field=active]")).to_have_text(f"{pool['active']} of {pool['max_active']} permits")
    for lane in pool["lanes"]:
        for field in ("depth", "waiting", "active"):
            expect(page.locator(f"[data-lane={lane['lane']}] [data-field={field}]")).to_have_text(str(lane.get(field, 0)))
    for held in pool["held"]:
        chip = page.locator(f".reasons [data-key={held['reason']}]")
        expect(chip).to_have_text(f"{held['reason'].removeprefix('REASON_')} {held['tenants']}")
    for tenant in api("shed", "email")["tenants"]:
        for held in tenant["held"]:
            row = page.locator(f".held [data-key='{tenant['tenant']} {held['lane']}']")
            expect(row).to_contain_text(held["reason"].removeprefix("REASON_"))
            expect(row.locator("td").nth(3)).to_have_text(held.get("due", "0"))
    for tenant in api("tenant", "list", "email")["tenants"]:
        row = page.locator(f".shares [data-key={tenant['share']['id']}]")
        expect(row.locator("[data-field=active]")).to_contain_text(tenant.get("active", "0"))
    bucket = pool["buckets"][0]
    expect(page.locator(f".buckets [data-key={bucket['bucket']}]")).to_contain_text(f"of {bucket['capacity']}")
    ages = sum(int(n.replace(",", "")) for n in page.locator(".ages .n").all_inner_texts())
    assert ages == int(pool["active"]), f"{ages} permits by age of {pool['active']}"
    assert page.locator(".members tbody tr").count() == len(api("cluster", "status")["members"])


def fits(page, width):
    """Nothing has to be scrolled sideways."""
    page.set_viewport_size({"width": width, "height": 800})
    wide = page.evaluate("document.documentElement.scrollWidth")
    assert wide <= width, f"{wide} pixels wide in a window of {width}"


def with_the_keyboard(page):
    """Tab comes to a held tenant, Enter tells why it is held, Escape goes back."""
    page.locator(".skip").focus()
    for _ in range(60):
        page.keyboard.press("Tab")
        if page.evaluate("document.activeElement.dataset.tenant") == "trial":
            break
    outline = page.evaluate("getComputedStyle(document.activeElement).outlineStyle")
    assert outline != "none", "what has the focus does not show it"
    page.keyboard.press("Enter")
    dialog = page.get_by_role("dialog", name="trial")
    why = dialog.locator("[data-why=marketing]")
    expect(why).to_contain_text("TENANT_CAP")
    expect(why.locator("tr.blocks")).to_contain_text("max_active")
    limits = api("explain", "email", "--tenant", "trial")["limits"]
    assert why.locator("tbody tr").count() == len(limits), "the page shows other limits than explain"
    page.screenshot(path=f"{folder}/tenant.png")
    page.keyboard.press("Escape")
    expect(dialog).to_be_hidden()
    assert page.evaluate("document.activeElement.dataset.tenant") == "trial", "the focus was lost"


def goes_on_by_itself(page, request, patience=0):
    """What changes is shown without anybody doing anything."""
    before = int(shown(page, "transactional", "active"))
    ask = [admitctl, "--addr", addr, "acquire", "email", "--tenant", "acme", "--category", "otp", "--request-id", request]
    until = time.monotonic() + patience
    while subprocess.run(ask, capture_output=True).returncode != 0:
        assert time.monotonic() < until, "nobody decides"
    expect(page.locator("[data-lane=transactional] [data-field=active]")).to_have_text(str(before + 1))


def opens_with_the_past(page):
    """A page that was opened a moment ago shows what was before.

    A late response makes the node's samples look newer, so the page is opened again until they are old enough.
    """
    chart, until = page.locator("[data-lane=transactional] .chart").first, time.monotonic() + 120
    while True:
        page.goto("about:blank")
        page.goto(url)
        expect(page.locator(".members tbody tr").first).to_be_visible()  # the members are read after the history
        if chart.evaluate("chart => chart.model.times[0] * 1000 < performance.timeOrigin"):
            return
        assert time.monotonic() < until, "the chart begins after the page was opened"


def shows_the_leaders_traffic(page):
    """A refusal shows on any node. It is repeated, because a new leader counts from zero."""
    until = time.monotonic() + 60
    while "TENANT_CAP" not in page.locator(".shares [data-key=trial]").inner_text():
        assert time.monotonic() < until, "the refusals of trial are not shown"
        subprocess.run([admitctl, "--addr", addr, "acquire", "email", "--tenant", "trial"], capture_output=True)
        page.wait_for_timeout(500)


def works_without_a_leader(page):
    """Local state stays, and missing traffic does not look like no traffic."""
    expect(page.locator("#trouble")).to_contain_text("The cluster has no leader", timeout=90000)
    expect(page.locator(".summary")).to_contain_text("counted by the leader")
    expect(page.locator("[data-pool=email]")).to_contain_text("traffic unknown")
    expect(page.locator(".shares [data-key=trial] [data-field=active]")).to_have_text("1 of 1")
    expect(page.locator(".shares [data-field=share]")).to_have_count(0)
    page.set_viewport_size({"width": 1280, "height": 900})
    page.screenshot(path=f"{folder}/no-leader.png", full_page=True)


def look(browser):
    page = new_page(browser, viewport={"width": 1280, "height": 1400}, color_scheme="light")
    wrong = []
    page.on("pageerror", lambda e: wrong.append(str(e)))
    opens_with_the_past(page)
    equal_to_the_api(page)
    shows_the_leaders_traffic(page)
    page.screenshot(path=f"{folder}/light.png")
    with_the_keyboard(page)
    goes_on_by_itself(page, "first")
    light = page.evaluate("getComputedStyle(document.body).backgroundColor")
    page.emulate_media(color_scheme="dark")
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") != light, "the dark page is light"
    page.screenshot(path=f"{folder}/dark.png")
    for width in (320, 390, 768):
        fits(page, width)
    page.screenshot(path=f"{folder}/phone.png", full_page=True)
    page.locator(".held [data-tenant=trial]").first.click()
    expect(page.locator("[data-why=marketing]")).to_be_visible()
    fits(page, 390)
    page.keyboard.press("Escape")

    print("kill", flush=True)
    sys.stdin.readline()
    goes_on_by_itself(page, "second", patience=20)
    expect(page.locator(".members .gone")).to_have_count(1)
    expect(page.locator(".live")).to_have_class("live on")
    shows_the_leaders_traffic(page)

    print("kill the quorum", flush=True)
    sys.stdin.readline()
    works_without_a_leader(page)
    assert not wrong, wrong


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    look(chrome)
    chrome.close()
