"""Opens pages for the scripts that look at the web UI."""

from typing import Any

from playwright.sync_api import Browser, Page, Playwright, expect


def launch(playwright: Playwright, chromium: str) -> Browser:
    """Starts a browser that resolves no outside name. Otherwise it looks for its own updates."""
    loopback_only = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"
    return playwright.chromium.launch(executable_path=chromium, args=["--no-sandbox", "--disable-gpu", loopback_only])


def new_page(browser: Browser, **options: Any) -> Page:
    """Opens a page that allows for slow loads, clicks and screenshots, which take longer on a busy machine."""
    page = browser.new_page(**options)
    page.set_default_timeout(120_000)
    return page


def submit_token(page: Page, token: str) -> None:
    """Fills in the sign-in dialog, and waits for the reload that follows."""
    page.get_by_label("Bearer token").fill(token)
    with page.expect_event("load"):
        page.keyboard.press("Enter")


def shoot(page: Page, folder: str, name: str) -> None:
    """Saves a narrow and a wide screenshot, and checks that neither scrolls sideways."""
    for width in (390, 1280):
        page.set_viewport_size({"width": width, "height": 800})
        expect(page.locator("html")).to_have_js_property("scrollWidth", width)
        page.screenshot(path=f"{folder}/{name}-{width}.png", full_page=not page.locator("dialog[open]").count())
