"""A handler's generator is refused exactly if none of its lines has run."""

import pytest

from forebay.common.callbacks import refuse_generator


async def test_generator_is_refused_until_it_starts():
    async def later():
        yield

    plain, awaited = (letter for letter in "ab"), later()
    for generator in (plain, awaited):
        with pytest.raises(TypeError, match="never run"):
            refuse_generator(generator)
    next(plain)
    await anext(awaited)
    refuse_generator(plain)
    refuse_generator(awaited)
    await awaited.aclose()
    refuse_generator(awaited)
