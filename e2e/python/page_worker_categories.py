"""Looks at a pool in which only one category has workers, in a real Chromium.

page_worker_categories.py CHROMIUM URL ADMIN_TOKEN
"""

import sys

from page_api import Api
from page_browser import launch, new_page
from playwright.sync_api import expect, sync_playwright

chromium, url, admin = sys.argv[1:]
api = Api(url, admin)

with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    page = new_page(chrome, viewport={"width": 1280, "height": 800})
    for category in ("email", "export", "report"):
        api.schedule("acme", f"{category}/1", f"{category}/2", category=category)
    api.call("AdmissionService/NextDue", worker_id="py-1", categories=["export"])
    page.goto(f"{url}#token={admin}")
    banner = page.locator(".summary").first
    expect(banner).to_contain_text("No worker has polled category email in lane default for")
    expect(banner).to_contain_text("No worker has polled lane default (categories other than email, export) for")
    expect(banner).not_to_contain_text("category export")
    rows = page.get_by_role("table", name="Held tenants").locator("tbody tr")
    expect(rows.filter(has_text="email")).to_contain_text("needs a worker")
    expect(rows.filter(has_text="export")).not_to_contain_text("needs a worker")
    no_worker = "No worker polls for it"
    for key, status in (("email/1", no_worker), ("report/1", no_worker), ("export/2", "POOL_CAP: ")):
        page.goto(f"{url}#jobs/job?tenant=acme&key={key}")
        expect(page.get_by_role("heading", name=key)).to_be_visible()
        expect(page.locator(".status")).to_contain_text(status)
    page.get_by_role("link", name="last workers").click()
    expect(page.locator(".list tbody tr")).to_contain_text(["py-1allexportall1"])
    chrome.close()
