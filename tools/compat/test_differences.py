import pytest

import differences


def parse(fields, releases='["03f74471", "139b1662"]'):
    entry = f'[[difference]]\nreleases = {releases}\nfile = "a_test.go"\nold = "100"\nnew = "160"\n{fields}'
    return differences.parse(entry, "- A top-up is no longer doubled.")


def test_every_entry_is_valid_and_names_known_releases():
    known = (differences.FILE.parents[1] / "releases.sh").read_text()
    named = {release for difference in differences.load() for release in difference.releases}
    assert named and all(release in known for release in named)


@pytest.mark.parametrize(
    "fields",
    ['kind = "message"', 'kind = "private-name"', 'kind = "race"', 'kind = "wrong-result"\nchangelog = "A top-up"'],
)
def test_the_four_kinds_are_accepted(fields):
    assert len(parse(fields)) == 1


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ("", "missing .* 'kind'"),
        ('kind = "changed-behaviour"', "fix the product"),
        ('kind = "added-output"', "fix the product"),
        ('kind = "wrong-result"', "quote the words"),
        ('kind = "wrong-result"\nchangelog = "Emails are sent twice"', "quote the words"),
    ],
)
def test_a_break_is_refused(fields, error):
    with pytest.raises(ValueError, match=rf"entry 1 \(a_test.go\): .*{error}"):
        parse(fields)


def test_only_older_releases_have_changed_behaviour():
    assert len(parse('kind = "changed-behaviour"', '["03f74471"]')) == 1
