"""What an embedded node logs about declarations."""

import pytest

from forebay.client.conduit.listener import NodeListener
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind


@pytest.mark.parametrize("change", DeclarationChange)
@pytest.mark.parametrize("peer_id", [b"", b"peer"])
def test_only_the_refusal_of_an_own_declaration_is_logged(caplog, change, peer_id):
    NodeListener({}, None, None, None).declaration_changed(
        DeclarationEvent(change, DeclarationKind.RESOURCE, peer_id, 7)
    )
    is_refusal = change in (DeclarationChange.REFUSED, DeclarationChange.CONFLICT)
    assert ("a declaration was refused: uri='7'" in caplog.text) == (is_refusal and not peer_id)
