"""No module imports itself through others, even if only for type checking, which the layer contracts ignore."""

from graphlib import TopologicalSorter

import grimp
import pytest


@pytest.mark.slow
def test_imports_have_no_cycle():
    graph = grimp.build_graph("forebay", "forebay_operator", "forebay_spark", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    assert "forebay.cli.errors" in imports["forebay.cli.main"]
    TopologicalSorter(imports).prepare()  # raises CycleError, which names the modules
