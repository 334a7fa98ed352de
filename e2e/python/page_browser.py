"""Opens pages for the scripts that look at the web UI."""

from typing import Any

from playwright.sync_api import Browser, Page


def new_page(browser: Browser, **options: Any) -> Page:
    """Opens a page that allows for a slow first load, for which Chromium starts several processes."""
    page = browser.new_page(**options)
    page.set_default_navigation_timeout(120_000)
    return page
