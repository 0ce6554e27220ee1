"""What all events share, and their JSON, which is derived from the annotations of each class."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar

from ._encoders import AMOUNTS, Encoders, named
from ._values import NUMBER_MAX, READERS, Fields, text_id, to_decimal, write_fields

if TYPE_CHECKING:
    from typing_extensions import dataclass_transform
else:

    def dataclass_transform(**_: object) -> Callable[[type], type]:
        return lambda decorator: decorator


@dataclass(repr=False, frozen=True)
class Event:
    """An event that is published or followed. sidecar.proto and feed.proto explain each field.

    An id is a number or a text. Use its field that ends in _text only to give a text beside a number. A follower gets the id
    as it was sent, and finds any text in the _text field too.

    The constructors do not take the fields with init=False, which only the feed sets. An event of a type that a later release
    has added comes as a plain Event.
    """

    instrument: str = ""
    fields: Fields = field(default_factory=dict, hash=False, kw_only=True)  # type: ignore[arg-type]
    data: bytes = field(default=b"", kw_only=True)

    type: str = field(default="", init=False)
    global_seq: int = field(default=0, init=False)
    seq: int = field(default=0, init=False)
    time: int = field(default=0, init=False)  # Unix nanoseconds
    as_sent: bool = field(default=False, init=False)
    undoes: int = field(default=0, init=False)  # of a bust: the global_seq of its trade, if that is known
    undoes_nothing: bool = field(default=False, init=False)  # a bust fits no standing trade: skip it

    _layout: ClassVar[Layout]
    _json: ClassVar[str] = ""  # the constructor sets it for each event: all its JSON members except fields

    def __repr__(self) -> str:
        stated = ((name, getattr(self, name)) for name in self._layout.proto_names if name != "type")
        return f"{type(self).__name__}({', '.join(f'{n}={v!r}' for n, v in stated if v or self._is_stated_zero(n, v))})"

    def _is_stated_zero(self, name: str, value: object) -> bool:
        return isinstance(value, Decimal) or (value == 0 and name in ("long", "short"))


def construct(self: Event, instrument: str = "", **stated: Any) -> None:
    """Is the constructor of all events: it checks the stated fields, and writes their JSON."""
    stated["_json"] = self._layout.encoder_for(*stated)(instrument, stated)
    set_attribute(self, "__dict__", stated)  # the class has the defaults


set_attribute = object.__setattr__


class LazyDecimal:
    """The attribute of an amount. Most are never read, so an event keeps what it was given."""

    def __init__(self, name: str) -> None:
        self.name = name

    def __get__(self, event: Event | None, owner: object) -> Decimal | None:
        value = None if event is None else event.__dict__.get(self.name)
        return None if value is None else to_decimal(value)

    def __set__(self, event: Event, value: object) -> None:
        raise dataclasses.FrozenInstanceError(self.name)


def json_name(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(word.title() for word in others)


class Layout:
    """The JSON of one class of events."""

    def __init__(self, cls: type[Event], id_prefix: str = "") -> None:
        fields = dataclasses.fields(cls)
        renamed = {"id": f"{id_prefix}_id", "id_text": f"{id_prefix}_text"}
        self.body_key = json_name(cls.type)
        self.proto_names = {f.name: renamed.get(f.name, f.name) for f in fields}
        keys = {name: json_name(proto) for name, proto in self.proto_names.items()}
        self.texts = {f.name: f.name.removesuffix("_id") + "_text" for f in fields if f.type == "Id"}  # by their ids
        self.readers = {keys[f.name]: (f.name, READERS[str(f.type)]) for f in fields}
        taken = {f.name: str(f.type) for f in fields if f.init}
        self.encoder_for = Encoders(cls.__name__, self.body_key, taken, keys, self.texts).cached


E = TypeVar("E", bound=Event)

Event._layout = Layout(Event)
CLASSES: dict[str, type[Event]] = {}  # by Event.type


@dataclass_transform(kw_only_default=True, frozen_default=True, field_specifiers=(field,))
def event(name: str = "", id_prefix: str = "") -> Callable[[type[E]], type[E]]:
    """Makes a dataclass of the events of one type. Without a name, the class only has fields that several types share."""

    def decorate(cls: type[E]) -> type[E]:
        cls = dataclass(init=False, repr=False, frozen=True, kw_only=True)(cls)
        if name:
            CLASSES[name] = cls
            cls.type = name
            cls._layout = Layout(cls, id_prefix)
            cls.__init__ = construct  # type: ignore[method-assign]
            for amount in dataclasses.fields(cls):
                if amount.type in AMOUNTS:
                    setattr(cls, amount.name, LazyDecimal(amount.name))
        return cls

    return decorate


def write(e: Event) -> str:
    """Adds the fields only now, because their dict may have changed."""
    members = e._json or dataclasses.replace(e)._json  # a followed event has seen no constructor
    if not e.fields:
        return f"{{{members}}}"
    try:
        return f'{{{members},"fields":{write_fields(e.fields)}}}'
    except (TypeError, ValueError, AttributeError) as error:
        raise named(error, type(e).__name__, "fields") from None


def read(cls: type[E], members: Mapping[str, Any]) -> E:
    """Skips the members that a later release has added."""
    layout = cls._layout
    stated: dict[str, Any] = {"fields": {}}
    for key, value in members.items():
        if value and key in layout.readers:
            name, reader = layout.readers[key]
            stated[name] = reader(value)
    for name, text_name in layout.texts.items():
        text, number = stated.get(text_name), stated.get(name, 0)
        # The number that is derived from a client's order id is above all that an engine can give.
        if text and (number > NUMBER_MAX or number in (0, text_id(text))):
            stated[name] = text
    made = object.__new__(cls)
    set_attribute(made, "__dict__", stated)
    return made


def read_event(members: Mapping[str, Any]) -> Event:
    cls = CLASSES.get(members["type"], Event)
    envelope = dict(members)
    body = envelope.pop(cls._layout.body_key, {})  # the body of a trigger has a member of the same name
    return read(cls, {**body, **envelope})
