"""Checks the web UI's view of callers that never wait, in a real Chromium.

page_traffic.py CHROMIUM URL READER_TOKEN METRICS_TOKEN FOLDER. It prints the name of a step
for page_traffic_test.go to run, and continues when a line comes back. Screenshots are left
in FOLDER. Counts are checked over 15 minutes, so that a slow machine loses none.
"""

import re
import sys
import time

from page_browser import launch, new_page, submit_token
from page_checks import step
from playwright.sync_api import Page, expect, sync_playwright

chromium, url, reader, metrics, folder = sys.argv[1:]


def none_refused(by_weight: int) -> str:
    return f"none refused {by_weight}% by weight"


def sign_in(page: Page) -> None:
    for token, prompt in ((metrics, "Authentication required"), (reader, "may not read pools")):
        expect(page.get_by_role("dialog")).to_contain_text(prompt)
        submit_token(page, token)
    expect(page.locator(".summary")).to_contain_text("No calls were granted or refused")


def expect_shares(page: Page, rows: dict[str, list[str]]) -> None:
    """Each row is the share, the fair share, the usage and the refusals."""
    for tenant, cells in rows.items():
        expect(page.locator(f".shares [data-key={tenant}] [data-field]:not([data-field=active])")).to_have_text(cells)
    expect(page.locator(".shares tbody th")).to_have_text(list(rows))


def shows_the_noisy_neighbour(page: Page) -> None:
    expect_shares(
        page,
        {"bulk": ["99%", "25%", "180", "300"], "quiet": ["<1%", "50%", "1", "100"], "shop": ["0%", "25%", "0", "25"]},
    )
    expect(page.locator(".shares .reason")).to_have_text(["POOL_RATE"] * 3)
    expect(page.locator(".shares tr:has(.bar.over) th")).to_have_text(["bulk"])
    summary = page.locator(".summary.refusing")
    expect(summary).to_contain_text(
        "bulk accounts for 99% of the grants, and its fair share is 25%. 425 of 606 calls were refused"
    )
    expect(summary).to_contain_text("below their fair share: quiet (99% of its calls), shop (100% of its calls).")
    expect(page.locator(".traffic [data-field]")).to_have_text(["181", "425"])
    expect(page.locator(".held")).to_contain_text("calls were refused: 425")
    expect(page.locator(".buckets [data-key=provider] .n")).to_have_text("181 of 181")
    expect(page.locator(".note")).not_to_contain_text("approximate")


def shows_events_as_text(page: Page) -> None:
    event = page.locator(".events li").first
    expect(event).to_contain_text("order.paid")
    expect(event).to_contain_text('shop · <img src=icon.svg> & "more"')
    expect(page.locator("main img")).to_have_count(0)


def chart_shows_values(page: Page) -> None:
    """The keyboard reaches the API's busiest sample, and the pointer shows values too."""
    until = time.monotonic() + 60
    while True:
        response = page.request.post(
            url + "api/admit.v1.StatusService/TopShed",
            data={"pool": "api", "samples": True},
            headers={"Authorization": "Bearer " + reader},
        )
        samples = response.json()["traffic"].get("samples", [])
        if sum(int(s.get("refused", 0)) for s in samples) == 425:
            break
        assert time.monotonic() < until, f"the samples lack refusals: {samples}"
        page.wait_for_timeout(500)
    peak = max(samples, key=lambda s: int(s.get("refused", 0)))

    chart, tip = page.locator(".traffic .chart"), page.locator(".traffic .tip")
    wanted = int(peak["refused"]) / float(peak["interval"].removesuffix("s"))
    text, until = "", time.monotonic() + 60
    chart.press("Home")
    while not (shown := re.search(r"refused ([\d.]+)/s", text)) or abs(float(shown[1]) - wanted) > 0.5:
        assert time.monotonic() < until, f"the chart has no sample with {wanted} refused/s"
        before, text = text, tip.text_content() or ""
        chart.press("Home" if text == before else "ArrowRight")
    chart.blur()
    expect(tip).to_be_hidden()
    chart.hover()
    expect(tip).to_be_visible()
    page.screenshot(path=f"{folder}/hover.png")


def search_keeps_the_focus(page: Page) -> None:
    field = page.get_by_label("Find a tenant")
    field.focus()
    page.keyboard.type("quix")
    expect(page.locator(".shares")).to_contain_text("No matching tenants")
    page.keyboard.press("Backspace")
    expect_shares(page, {"quiet": ["<1%", "50%", "1", "100"]})
    field.fill("")


def fits_a_phone(page: Page) -> None:
    for width in (320, 390):
        page.set_viewport_size({"width": width, "height": 800})
        expect(page.locator("html")).to_have_js_property("scrollWidth", width)
    page.screenshot(path=f"{folder}/phone.png", full_page=True)
    page.set_viewport_size({"width": 1280, "height": 1000})


def divides_cost(page: Page) -> None:
    page.locator("[data-pool=llm]").click()
    expect_shares(page, {"long": ["90%", none_refused(50), "900", "0"], "short": ["10%", none_refused(50), "100", "0"]})
    expect(page.locator(".shares thead")).to_contain_text("share of cost")
    expect(page.locator(".shares .bar.over")).to_have_count(0)  # nobody goes short
    expect(page.locator(".buckets [data-key=monthly]")).to_contain_text("resets on the 1st (Europe/Berlin)")
    expect(page.locator(".buckets [data-key='long credit'] .n")).to_have_text("900 of 1,000")
    expect(page.locator(".events")).to_contain_text("Add events: {} to the pool\u2019s policy")
    with page.expect_request(lambda r: r.url.endswith("/TopShed") and '"short"' in (r.post_data or "")) as asked:
        page.locator(".shares [data-tenant=short]").press("Enter")
    query = asked.value.post_data_json or {}
    assert query.get("long_window"), f"{query} does not find a tenant that has been idle for a minute"
    dialog = page.get_by_role("dialog", name="short")
    expect(dialog.locator("[data-key='short credit']")).to_contain_text("100 of 1,000")
    expect(dialog.locator("[data-key=last_15_minutes] td")).to_have_text(["10", "0", "\u2013"])
    page.keyboard.press("Escape")


def blames_nobody_for_a_spent_quota(page: Page) -> None:
    step("spend")
    page.locator("[data-pool=plans] .card-head a").click()
    summary = page.locator(".summary.refusing")
    expect(summary).to_contain_text("free (75% of its calls, by its own spent quota “monthly”)")
    expect(summary).to_contain_text("guest (50% of its calls, by its own spent quota)")
    expect(summary).not_to_contain_text("heavy")
    expect(page.locator(".shares .bar.over")).to_have_count(0)
    page.screenshot(path=f"{folder}/spent.png")


def allows_for_demand(page: Page) -> None:
    step("contend")
    page.locator("[data-pool=mail] .card-head a").click()
    expect_shares(
        page,
        {
            "early": ["70%", "30%", "70", "0"],  # never refused, because it came first
            "double": ["20%", "60%", "20", "5"],
            "modest": ["10%", none_refused(25), "10", "0"],
        },
    )
    expect(page.locator(".shares tr:has(.bar.over) th")).to_have_text(["early"])
    page.locator("[data-pool=queue] .card-head a").click()
    expect_shares(page, {"backlog": ["75%", "75%", "3", "0"], "done": ["25%", none_refused(50), "1", "0"]})
    page.locator("[data-pool=slots] .card-head a").click()  # nobody is refused, but one tenant holds every slot
    expect_shares(page, {"holder": ["100%", "50%", "2", "0"], "waiter": ["0%", "50%", "0", "0"]})


def shows_a_refused_lane_and_a_long_pause(page: Page) -> None:
    step("refuse codes")
    page.locator("[data-pool=codes] .card-head a").click()
    expect(page.locator(".outcomes.severe")).to_contain_text("The provider is refusing lane urgent")
    step("ask for a long pause")
    expect(page.locator(".outcomes.severe")).to_contain_text("nothing has succeeded for", timeout=60_000)


def counts_turns_and_outcomes(page: Page) -> None:
    step("batch")
    page.locator("[data-pool=batches] .card-head a").click()
    half = none_refused(50)
    expect_shares(page, {"single": ["75%", half, "3", "0"], "campaign": ["25%", half, "1", "0"]})
    expect(page.locator(".shares thead")).to_contain_text("share of turns")
    expect(page.locator(".traffic .key")).to_contain_text(["13 granted", "0 refused", "9 done", "1 dead"])
    headline = page.locator(".outcomes")
    expect(headline).to_have_text(re.compile(r"^1 of 13 attempts \(8%\) failed in the last .* \(1 dead\)\.$"))
    expect(page.locator(".outcomes.severe")).to_have_count(0)

    until = time.monotonic() + 60
    while "The provider is refusing" not in headline.inner_text():
        assert time.monotonic() < until, f"the headline is: {headline.inner_text()}"
        step("throttle")
        page.wait_for_timeout(500)
    expect(page.locator(".outcomes.severe")).to_contain_text(re.compile(r"returned 429 for \d+ of .* in lane bulk"))
    expect(page.locator("[data-pool=batches] .rates")).to_contain_text("throttled/s")
    page.screenshot(path=f"{folder}/throttled.png")


def admits_approximation(page: Page) -> None:
    step("crowd")
    page.locator("[data-pool=crowd]").click()
    expect(page.locator(".shares [data-key=late] [data-field=usage]")).to_have_text("≥ 20")
    expect(page.locator(".note")).to_contain_text(re.compile("approximate.*busiest tenants only"))
    used, fair = page.locator(".shares [data-key=late] .bar").evaluate(
        "b => [b.children[1].width.baseVal.value, b.children[2].x1.baseVal.value]"
    )
    assert used > fair, f"20 times the usage of any other tenant is drawn at {used}, and its fair share at {fair}"
    expect(page.locator(".shares tbody th").last).to_have_text("others")
    page.screenshot(path=f"{folder}/crowd.png")


def card_warns(page: Page) -> None:
    """The card of a pool that is not open warns too. Cards cover a minute, so keep refusing."""
    until = time.monotonic() + 60
    while not page.locator("[data-pool=api] .tag.warn", has_text="% refused").count():
        assert time.monotonic() < until, "the card does not show refusals"
        step("refuse")
        page.wait_for_timeout(500)
    expect(page.locator("[data-pool=llm] .warn")).to_have_count(0)


def look(page: Page) -> None:
    wrong: list[str] = []
    page.on("pageerror", lambda error: wrong.append(str(error)))
    page.on("console", lambda line: wrong.append(line.text) if "Content Security Policy" in line.text else None)
    page.on("request", lambda request: None if request.url.startswith(url) else wrong.append(request.url))
    page.goto(url)
    sign_in(page)
    step("flood")
    page.get_by_role("button", name="15 minutes").press("Enter")
    shows_the_noisy_neighbour(page)
    shows_events_as_text(page)
    chart_shows_values(page)
    search_keeps_the_focus(page)
    fits_a_phone(page)
    divides_cost(page)
    blames_nobody_for_a_spent_quota(page)
    allows_for_demand(page)
    counts_turns_and_outcomes(page)
    shows_a_refused_lane_and_a_long_pause(page)
    admits_approximation(page)
    page.reload()  # forget the traffic of the first pool
    card_warns(page)
    expect(page.locator("#trouble")).to_be_hidden()
    assert not wrong, wrong


with sync_playwright() as playwright:
    chrome = launch(playwright, chromium)
    expect.set_options(timeout=60000)
    look(new_page(chrome, viewport={"width": 1280, "height": 1000}, ignore_https_errors=True))  # the test's own CA
    chrome.close()
