"""Base class of the objects in resources: immutable, strict about unknown fields, and camelCase in manifests."""

from functools import cache
from typing import Annotated, Any, ClassVar, Self

from pydantic import BaseModel, ConfigDict, Field, model_validator
from pydantic.alias_generators import to_camel
from pydantic_core import PydanticCustomError

from forebay.api.rules import Rule, Transition, error_context, find_problems
from forebay.common.field_descriptions import wants_descriptions

MAX_LIST_LENGTH = 1000
type Items[T] = Annotated[tuple[T, ...], Field(max_length=MAX_LIST_LENGTH)]
"""An immutable list with a default length limit."""
# The code that reads the models' annotations would otherwise see only the alias.
Items = Items.__value__  # type: ignore[misc]
NO_CRD_DEFAULT = object()
"""Marks a field whose default is left out of the CRD, so that Kubernetes does not fill it in.

The operator can then tell whether the user set the field.
"""


class Model(BaseModel):
    """An object with validated fields and cross-field rules.

    Python code constructs it with snake_case attribute names. Manifests may only use the camelCase names.
    """

    model_config = ConfigDict(
        frozen=True,
        extra="forbid",
        alias_generator=to_camel,
        validate_by_name=True,
        validate_by_alias=True,
        use_attribute_docstrings=wants_descriptions(),
        hide_input_in_errors=True,
        defer_build=True,  # A service uses few of the models, and the others would take several megabytes.
    )
    inherits: ClassVar[bool] = False
    """Whether the model's unset fields take their values from another resource.

    If so, the CRD gives those fields no defaults, and the validation rules ignore them.
    """
    rules: ClassVar[tuple[Rule, ...]] = ()
    """Constraints between fields."""
    transitions: ClassVar[tuple[Transition, ...]] = ()
    """Validation rules that only Kubernetes enforces: restrictions on updates, and each `ClusterRule`."""

    def given(self) -> dict[str, Any]:
        """Return the explicitly set fields as JSON-compatible data, without defaults."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True, exclude_unset=True)

    @model_validator(mode="after")
    def check_rules(self) -> Self:
        """Raise a validation error if a cross-field rule is violated."""
        if problems := find_problems(self.rules, ExplicitFields(self) if self.inherits else self):
            raise PydanticCustomError("rules", "{text}", error_context(problems))
        return self


def default_of[M: Model](model: type[M]) -> M:
    """Declare a field whose default is `model()`.

    That object is created on first use, because building the validators of all models would slow every start.
    """
    return Field(default_factory=cache(lambda: model()))


class ExplicitFields:
    """A view of a model in which fields that were not explicitly set are None."""

    def __init__(self, model: Model) -> None:
        self._model = model

    def __getattr__(self, name: str) -> Any:
        return getattr(self._model, name) if name in self._model.model_fields_set else None
