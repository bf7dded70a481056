"""An alias of `object_storage` for `forebay-spark` up to 0.7.0, which does not pin the version of the client."""

import sys

from forebay.runtime.object_storage import access, client, clouds, errors, roles, transfer

for _module in (access, client, clouds, errors, roles, transfer):
    _name = _module.__name__.rpartition(".")[2]
    sys.modules[f"{__name__}.{_name}"] = _module
