"""Like `without_jvm`, but it ends with the `forebay up` that has started it."""

from runpy import run_module
from threading import Thread

from forebay_spark.supervised import exit_with_parent

if __name__ == "__main__":
    Thread(target=exit_with_parent, daemon=True).start()
    run_module("support.programs.without_jvm", run_name="__main__")
