"""The former name of the `object_storage` package, kept for compatibility.

`forebay-spark` up to 0.7.0 imports it, and can be installed together with a newer Forebay client.
"""

import sys

from forebay.runtime.object_storage import access, client, clouds, errors, roles, transfer

for _module in (access, client, clouds, errors, roles, transfer):
    _name = _module.__name__.rpartition(".")[2]
    sys.modules[f"{__name__}.{_name}"] = _module
