"""Reads the status that the Spark driver of a continuous archive serves."""

import aiohttp
from pydantic import ValidationError

from forebay.api.v1alpha1.status import ArchiveProgress
from forebay.common.network.address import Address
from forebay_operator.errors import OperatorError

TIMEOUT_SECONDS = 3.0
MAX_RESPONSE_BYTES = 1024**2


class DriverError(OperatorError):
    """A Spark driver did not return a valid status."""


async def fetch_progress(address: Address) -> ArchiveProgress:
    """Fetch the archive progress from a Spark driver's status endpoint. Raises `DriverError`.

    A Compaction chooses its image, so the response is not trusted: its size is limited, its content is validated, and
    redirects are not followed.
    """
    body = bytearray()
    try:
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(TIMEOUT_SECONDS), auto_decompress=False) as session,
            session.get(f"http://{address}/status", allow_redirects=False) as response,
        ):
            if response.status != 200:
                raise DriverError(f"{address} returned HTTP status {response.status}")
            async for chunk in response.content.iter_any():
                body += chunk
                if len(body) > MAX_RESPONSE_BYTES:
                    raise DriverError(f"{address} returned more than {MAX_RESPONSE_BYTES} bytes")
        return ArchiveProgress.model_validate_json(body)
    except (aiohttp.ClientError, TimeoutError) as error:
        raise DriverError(f"{address} does not answer ({type(error).__name__})") from error
    except ValidationError as error:
        raise DriverError(f"{address} returned an invalid status") from error
