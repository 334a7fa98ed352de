import pytest

import differences
import run_tests

CHANGELOG = "\n- New fix. More.\ncommit 139b1662\n- Old fix.\ncommit 03f74471"


def parse(fields, releases='["03f74471", "139b1662"]', new="160"):
    entry = f'[[difference]]\nreleases = {releases}\nfile = "a_test.go"\nold = "100"\nnew = "{new}"\n{fields}'
    return differences.parse(entry, CHANGELOG)


def test_every_entry_is_valid_and_names_known_releases():
    known = (differences.FILE.parents[1] / "releases.sh").read_text()
    named = {release for difference in differences.load() for release in difference.releases}
    assert named and all(release in known for release in named)


@pytest.mark.parametrize(
    "fields",
    ['kind = "message"', 'kind = "private-name"', 'kind = "race"', 'kind = "wrong-result"\nchangelog = "New fix."'],
)
def test_the_four_kinds_are_accepted(fields):
    assert len(parse(fields)) == 1


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ("", "missing .* 'kind'"),
        ('kind = "changed-behaviour"', "fix the product"),
        ('kind = "added-output"', "fix the product"),
        ('kind = "wrong-result"', "quote the fix"),
        ('kind = "wrong-result"\nchangelog = "Old fix."', "quote the fix"),
        ('kind = "wrong-result"\nchangelog = "New"', "quote the fix"),
    ],
)
def test_a_break_is_refused(fields, error):
    with pytest.raises(ValueError, match=rf"entry 1 \(a_test.go\): .*{error}"):
        parse(fields)


def test_only_older_releases_have_changed_behaviour():
    assert len(parse('kind = "changed-behaviour"', '["03f74471"]')) == 1


@pytest.mark.parametrize("new", ["t.Skip()", "test.skip", "@pytest.mark.xfail"])
def test_an_entry_cannot_skip_a_test(new):
    with pytest.raises(ValueError, match="instead of skipping"):
        parse('kind = "race"', new=new)


@pytest.mark.parametrize("file", ["client/worker.go", "e2e/../client/worker.go"])
def test_an_entry_cannot_edit_the_product(file, monkeypatch, tmp_path):
    monkeypatch.setattr(differences, "load", lambda: [differences.Difference("message", ["139b1662"], file, "a", "b")])
    with pytest.raises(SystemExit, match="today's product"):
        run_tests.apply_differences(tmp_path, "139b1662")
