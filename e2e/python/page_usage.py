"""Compares the web UI's Usage tab with admitctl, in a real Chromium.

page_usage.py CHROMIUM ADMITCTL ADDR URL ADMIN_TOKEN FOLDER. Screenshots are left in FOLDER.
"""

import json
import subprocess
import sys
from pathlib import Path

from page_api import Api
from page_browser import launch, new_page
from playwright.sync_api import Page, expect, sync_playwright

chromium, admitctl, addr, url, admin, folder = sys.argv[1:]
MARKUP = "<img src=icon.svg>"


def report(page: Page, *args: str) -> str:
    first, last = (page.get_by_label(name, exact=True).input_value() for name in ("From", "To"))
    command = [admitctl, "--addr", addr, "usage", "llm", "--from", first, "--to", last, *args]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def shows_all_tenants(page: Page) -> None:
    page.goto(url + "#llm")
    page.get_by_role("link", name="Usage").click()
    page.get_by_role("button", name="90 days").click()
    expect(page.locator(".usage .chart")).to_have_attribute("data-goes-back", str(89 * 86400))
    (total,) = json.loads(report(page, "--by=", "-o", "json"))["rows"]
    expect(page.locator("[data-field='meters.money']")).to_have_text(f"{float(total['money']):,.2f}")
    expect(page.locator(".legend .key")).to_have_text([f"tenant-000{i}" for i in range(6)] + ["(other)"])
    expect(page.locator(".top-model li").first).to_contain_text("large")
    expect(page.locator(".budgets h3")).to_contain_text("of 1,000")
    expect(page.locator(".budgets [data-key='tenant-0000 prepaid'] [data-label='runs out'] time")).to_be_visible()
    for width in (390, 1280):
        page.set_viewport_size({"width": width, "height": 800})
        expect(page.locator("html")).to_have_js_property("scrollWidth", width)
        page.screenshot(path=f"{folder}/usage-{width}.png", full_page=True)


def downloads_one_tenant(page: Page) -> None:
    for model in (MARKUP, "=1+1", "007", 'a,"b";=c', "MAR1", "東京"):
        fields = {"tenant": "tenant-0001", "keys": {"model": model}, "costs": {"money": 2 if model == MARKUP else 1}}
        Api(url, admin).call("AdmissionService/Acquire", "llm", rate_only=True, **fields)
    page.locator(".top-tenant").get_by_role("link", name="tenant-0001").click()
    expect(page.locator(".legend .key").nth(5)).to_have_text(MARKUP)
    expect(page.locator("main img")).to_have_count(0)
    with page.expect_download() as download:
        page.get_by_role("button", name="Download CSV").click()
    wanted = report(page, "--tenant", "tenant-0001", "--by", "day,tenant,category,model", "-o", "csv")
    assert Path(download.value.path()).read_text("utf-8-sig") == wanted


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    tab, wrong = new_page(chrome), []
    tab.on("pageerror", lambda error: wrong.append(str(error)))
    shows_all_tenants(tab)
    downloads_one_tenant(tab)
    assert not wrong, wrong
    chrome.close()
