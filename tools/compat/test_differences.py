import pytest

import differences
import run_tests


def parse(fields: str, new: str = "160") -> list[differences.Difference]:
    entry = f'[[difference]]\nfile = "a_test.go"\nold = "100"\nnew = "{new}"\n{fields}'
    return differences.parse(entry)


def test_every_entry_is_valid():
    differences.load()


@pytest.mark.parametrize(
    "fields",
    [
        'kind = "message"',
        'kind = "private-name"',
        'kind = "race"',
        'kind = "wrong-result"\nwhy = "The total left out refunds."',
        'kind = "accepted-break"\nwhy = "Five attempts lost jobs in an outage."',
    ],
)
def test_each_kind_is_accepted(fields):
    assert len(parse(fields)) == 1


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ("", "missing .* 'kind'"),
        ('kind = "changed-behaviour"', "fix the product"),
        ('kind = "accepted-break"', "why is missing"),
        ('kind = "wrong-result"', "why is missing"),
        ('kind = "wrong-result"\nwhy = " "', "why is missing"),
    ],
)
def test_a_break_is_refused(fields, error):
    with pytest.raises(ValueError, match=rf"entry 1 \(a_test.go\): .*{error}"):
        parse(fields)


@pytest.mark.parametrize("new", ["t.Skip()", "test.skip", "@pytest.mark.xfail"])
def test_an_entry_cannot_skip_a_test(new):
    with pytest.raises(ValueError, match="instead of skipping"):
        parse('kind = "race"', new=new)


@pytest.mark.parametrize("file", ["client/worker.go", "e2e/../client/worker.go"])
def test_an_entry_cannot_edit_the_product(file, monkeypatch, tmp_path):
    monkeypatch.setattr(differences, "load", lambda: [differences.Difference("message", file, "a", "b")])
    with pytest.raises(SystemExit, match="today's product"):
        run_tests.apply_differences(tmp_path)
