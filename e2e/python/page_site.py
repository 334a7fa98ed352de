"""Reads the manual's site from disk: every page fits a phone and needs no network, and search and tabs work."""

import sys
from pathlib import Path

from page_browser import launch
from playwright.sync_api import expect, sync_playwright

chromium, site = sys.argv[1], Path(sys.argv[2])
expect.set_options(timeout=60_000)

with sync_playwright() as playwright:
    browser = launch(playwright, chromium)
    page = browser.new_page(viewport={"width": 375, "height": 700}, offline=True)
    page.set_default_timeout(120_000)
    problems = []
    page.on("requestfailed", lambda request: problems.append(f"cannot load {request.url}"))
    page.on("pageerror", lambda error: problems.append(str(error)))
    for file in sorted([site / "index.html", *site.glob("[a-z]*/*.html")]):
        page.goto(file.as_uri())
        if page.evaluate("document.documentElement.scrollWidth") > 375:
            problems.append(f"{file} is wider than a phone")
    assert not problems, problems

    page.set_viewport_size({"width": 1280, "height": 800})
    page.locator(".sidebar-tree").get_by_role("link", name="SDKs").first.click()
    page.locator("label", has_text="TypeScript").first.click()
    expect(page.get_by_text("// worker.mjs")).to_be_visible()
    expect(page.get_by_text("# worker.py")).to_be_hidden()

    # One word from a guide, and one from each generated reference.
    for word, found in {
        "fastapi": "start/fastapi",
        "flask": "start/fastapi",
        "django": "start/fastapi",
        "plan": "start/plans",
        "held_rows": "reference/api",
        "ADMIT_SIDECAR_GRACE": "reference/admitd",
        "redrive": "reference/admitctl",
        "drain_timeout": "reference/python",
        "drainTimeoutMs": "reference/typescript",
        "WithFailOpen": "reference/go",
    }.items():
        page.locator(".sidebar-search").fill(word)
        with page.expect_navigation():
            page.keyboard.press("Enter")
        expect(page.locator(f'ul.search a[href*="{found}.html"]').first).to_be_visible()
    assert not [problem for problem in problems if "fetch" in problem], problems
