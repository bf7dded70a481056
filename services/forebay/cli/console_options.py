"""The console's listen address, as `forebay up` and `kubectl forebay console` accept it."""

from forebay.cli.errors import InputError
lazy from forebay.common.errors import AddressError
lazy from forebay.common.network.address import Address, parse_address

DEFAULT_ADDRESS = "127.0.0.1:7600"
ADDRESS_HELP = "Address of the web console. If the port is in use, a free one is taken."


def console_address(option: str, text: str, insecure: bool) -> Address:
    """Parse `text` as the web console's listen address. `option` names the option in error messages.

    Raises `InputError` if the address is invalid. Without `insecure`, it must also be a loopback address.
    """
    try:
        address = parse_address(text)
    except AddressError:
        address = None
    if address is None or address.is_unix:
        raise InputError(f"{option}: invalid address {text!r}", f"Specify HOST:PORT, e.g. {DEFAULT_ADDRESS}.")
    if not (address.is_loopback or insecure):
        raise InputError(
            f"{option}: {address} would expose the console to other machines over plain HTTP",
            "Listen on 127.0.0.1 and use an SSH tunnel, or allow it with --insecure.",
        )
    return address
