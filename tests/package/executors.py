"""The installation that the manual describes for Spark's executors."""


def install_executor(shell, client_wheel, libraries="$PWD/venv/lib/*/site-packages"):
    """Install the light packages beside the PySpark in `libraries`, and return their Python."""
    shell('uv venv --python "$PYTHON" executor')
    shell(f'uv pip install --python executor {client_wheel} "$CHECKOUT/spark"')
    shell(f"ln -s {libraries}/pyspark {libraries}/py4j executor/lib/*/site-packages")
    return shell.directory / "executor" / "bin" / "python"
