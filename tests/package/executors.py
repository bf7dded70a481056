"""The installation that the manual describes for Spark's executors."""


def install_executor(shell, client_wheel):
    """Install the light packages beside the shell's own PySpark, and return their Python."""
    shell('uv venv --python "$PYTHON" executor')
    shell(f'uv pip install --python executor {client_wheel} "$CHECKOUT/spark"')
    shell("ln -s $PWD/venv/lib/*/site-packages/pyspark $PWD/venv/lib/*/site-packages/py4j executor/lib/*/site-packages")
    return shell.directory / "executor" / "bin" / "python"
