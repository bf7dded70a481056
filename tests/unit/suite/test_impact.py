"""Which files a change affects, besides those whose functions a test was seen to run."""

import pytest

from support.changes.impact import affected_files

LIMITS = "services/app/limits.py"
FILES = {
    LIMITS: "MAX = 5\nOTHER = 1\n\nclass Settings:\n    size: int = 3\n    def grow(self):\n        return 1\n",
    "services/app/__init__.py": "from app.limits import MAX as LARGEST\n",
    "services/app/derived.py": "from app import LARGEST\nDOUBLE = 2 * LARGEST\n",
    "services/app/queue.py": "from app import derived\ndef fits(size):\n    return size < derived.DOUBLE\n",
    "services/app/caller.py": "from app.queue import fits\n",
    "services/app/other.py": "from app.limits import (\n    OTHER,\n    Settings,\n)\nMAX = 9\n",
    "tests/support/server.py": "def start():\n    return 1\ndef stop():\n    return 1\n",
    "tests/support/worker.py": "def main():\n    return 1\nmain()\n",
    "tests/support/plugin.py": "SEED = 1\n",
    "tests/unit/store/conftest.py": "from support.server import start\n",
    "tests/unit/store/test_store.py": "",
    "tests/unit/test_worker.py": "def test():\n    run('worker.py')\n",
    "tests/data/sample.json": "digest",
    "docs/one.md": "digest",
    "docs/two.md": "digest",
}


def affected_by(path, old, new, files=FILES):
    assert old in files[path]
    return affected_files(files, files | {path: files[path].replace(old, new)}) - {path}


def test_nothing_is_affected_without_a_change():
    assert affected_files(FILES, FILES) == set()


def test_body_of_a_method_affects_no_other_file():
    assert affected_by(LIMITS, "return 1", "return 2") == set()


def test_constant_is_followed_through_exports_and_other_constants_to_the_functions_that_use_it():
    users = {"services/app/__init__.py", "services/app/derived.py", "services/app/queue.py"}
    assert affected_by(LIMITS, "MAX = 5", "MAX = 6") == users


def test_field_affects_the_files_that_import_its_class():
    assert affected_by(LIMITS, "int = 3", "int = 4") == {"services/app/other.py"}


def test_new_method_affects_the_files_that_import_its_class():
    assert affected_by(LIMITS, "def grow", "def __eq__") == {"services/app/other.py"}


def test_constant_is_followed_through_the_full_name_of_its_module():
    files = FILES | {"tests/unit/test_full.py": "import app.limits\ndef test():\n    assert app.limits.OTHER\n"}
    assert affected_by(LIMITS, "OTHER = 1", "OTHER = 2", files) == {"services/app/other.py", "tests/unit/test_full.py"}


def test_removed_file_affects_those_that_import_it():
    remaining = {path: text for path, text in FILES.items() if path != "services/app/queue.py"}
    assert affected_files(FILES, remaining) == {"services/app/queue.py", "services/app/caller.py"}


def test_helper_of_a_conftest_affects_its_whole_directory():
    affected = affected_by("tests/support/server.py", "def start():", "def start(port):")
    assert affected == {"tests/unit/store/conftest.py", "tests/unit/store/test_store.py"}


def test_function_of_a_program_affects_the_tests_that_name_the_program():
    assert affected_by("tests/support/worker.py", "return 1", "return 2") == {"tests/unit/test_worker.py"}


def test_any_change_of_the_product_affects_a_test_that_lists_its_names():
    files = FILES | {"tests/unit/test_names.py": "def test():\n    assert package.__all__\n"}
    assert affected_by(LIMITS, "return 1", "return 2", files) == {"tests/unit/test_names.py"}


def test_page_affects_all_pages():
    assert affected_by("docs/one.md", "digest", "new") == {"docs/two.md"}


@pytest.mark.parametrize(
    ("path", "old", "new"),
    [("tests/data/sample.json", "digest", "new"), ("tests/support/plugin.py", "1", "2"), (LIMITS, "= 5", "= (")],
    ids=["data", "plugin", "syntax error"],
)
def test_change_that_cannot_be_followed_affects_everything(path, old, new):
    assert affected_by(path, old, new) == FILES.keys() - {path}
