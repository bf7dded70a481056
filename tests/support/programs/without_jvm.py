"""The program `forebay_spark` without a session, so that the archive job runs its tasks in this process."""

import sys
from contextlib import nullcontext
from unittest.mock import patch

from forebay_spark import __main__ as program

if __name__ == "__main__":
    with patch.object(program, "spark_session", return_value=nullcontext()):
        sys.exit(program.main(sys.argv[1:]))
