"""Looks at a pool without workers, an order that has stopped and a hung job, in a real Chromium.

page_workers.py CHROMIUM URL ADMIN_TOKEN FOLDER. Screenshots are left in FOLDER.
"""

import sys

from page_api import Api
from page_browser import launch, new_page, shoot
from playwright.sync_api import Page, expect, sync_playwright

chromium, url, admin, folder = sys.argv[1:]
api = Api(url, admin)
MARKUP = "<img src=icon.svg>"


def look(page: Page) -> None:
    wrong: list[str] = []
    page.on("pageerror", lambda error: wrong.append(str(error)))
    api.kill("acme", "order-7/charge", "CardDeclined", worker=MARKUP, lock_key="order-7", ordered=True)
    api.schedule("acme", "order-7/pack", "order-7/ship", lock_key="order-7", ordered=True)
    api.schedule("globex", "import/1", "import/2", "import/3")
    page.goto(f"{url}#token={admin}")
    banner = page.locator(".summary").first
    expect(banner).to_contain_text("No worker has polled lane bulk for")
    expect(banner).to_contain_text("although jobs are due")
    expect(banner).to_contain_text("Ordered jobs stop at 1 dead job")
    shoot(page, folder, "no-workers")

    page.get_by_role("link", name="last workers").click()
    expect(page.locator(".list tbody tr")).to_contain_text([MARKUP])
    api.call("AdmissionService/NextDue", worker_id="web-1:42")
    expect(page.locator(".list tbody tr").last).to_contain_text("web-1:42allallall1")
    expect(banner).not_to_contain_text("No worker")
    expect(page.locator("main img")).to_have_count(0)
    shoot(page, folder, "workers")

    page.get_by_role("link", name="Queued", exact=True).click()
    expect(page.get_by_text("waits for dead job order-7/charge")).to_have_count(2)
    shoot(page, folder, "stopped")
    page.get_by_role("link", name="order-7/ship").click()
    expect(page.locator(".status")).to_contain_text("It waits for the dead job order-7/charge")
    page.locator(".status").get_by_role("link", name="order-7/charge").click()
    expect(page.locator(".status")).to_contain_text("purged with admitctl dead purge")
    expect(page.get_by_role("button", name="Redrive job order-7/charge", exact=True)).to_be_visible()
    expect(page.get_by_role("button", name="Cancel job order-7/charge", exact=True)).to_have_count(0)
    page.get_by_role("link", name="Redrive or purge").click()
    expect(page.locator(".list tbody tr")).to_contain_text(["stops 2 jobs"])
    page.get_by_role("button", name="Redrive job order-7/charge", exact=True).click()
    page.get_by_role("button", name="Confirm").click()
    expect(page.get_by_text("Ordered jobs stop at")).to_have_count(0)

    api.start("initech", "export", MARKUP, lock_key="report-1")
    api.call("DueWorkService/Unschedule", tenant="initech", key="export")
    expect(banner).to_contain_text(f"Job export of initech is cancelled, but still runs on {MARKUP}")
    expect(banner).to_contain_text("the lock report-1. If it is hung, run admitctl permit revoke jobs --fence")
    shoot(page, folder, "hung")
    assert not wrong, wrong


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    look(new_page(chrome, viewport={"width": 1280, "height": 800}))
    chrome.close()
