"""Writes the JSON of an event's stated fields.

An engine states the same few sets of fields again and again. Each set gets a function of its own, from the templates below,
as a dataclass gets its methods. A loop over the fields takes a third longer. Only the names of the classes' own
fields get into that code, never a value.
"""

import functools
from collections.abc import Callable
from json.encoder import encode_basestring_ascii as quote
from typing import Any, TypeAlias

from ._values import WRITERS, to_decimal, write_data, write_id

AMOUNTS = "Amount", "RequiredAmount"
ENCODERS_MAX = 1024  # of one class

# It gets the instrument and the other stated fields, and returns all JSON members except fields.
Encoder: TypeAlias = Callable[[str, dict[str, Any]], str]

FUNCTION = """
def encode(instrument, stated):
    stated["instrument"], body = instrument, ""
    try:
        name = "instrument"
        envelope = f'"instrument":{{write_instrument(instrument)}}'{steps}
    except (TypeError, ValueError) as error:
        raise named(error, class_name, name) from None
    {defaults}
    return {result}
"""
STEP = """
        name, value = "{name}", stated["{name}"]"""
AMOUNT = """
        is_digits = type(value) is str and value.isascii() and value.replace(".", "", 1).isdigit()
        if is_digits and value[0] != "." and value[-1] != ".":
            body = f'{{body}},"{key}":"{{value}}"'
        elif value is not None or {is_required}:
            body = f'{{body}},"{key}":"{{to_decimal(value)!s}}"'"""
ID = """
        if isinstance(value, str):
            body = f'{{body}},"{text_key}":{{quote(value)}}' if value else body
        elif value is not None:
            body = f'{{body}},"{key}":{{write_id(value)}}'"""
TEXT_OF_ID = """
        if value and is_beside(value, stated.get("{id_name}")):
            body = f'{{body}},"{key}":{{quote(value)}}'"""
DATA = """
        if value:
            envelope = f'{{envelope}},"data":{{write_data(value)}}'"""
OTHER = """
        if value is not None:
            body = f'{{body}},"{key}":{{write_{name}(value)}}'"""
NESTED = """f'{envelope},"%s":{{{body[1:]}}}'"""
FLAT = "envelope + body"  # in sidecar.proto, a listing is no Event


class Encoders:
    """Makes the encoders of one class. taken has the annotations of its fields, and texts the text beside each id."""

    def __init__(self, name: str, body_key: str, taken: dict[str, str], keys: dict[str, str], texts: dict[str, str]) -> None:
        self.name, self.body_key, self.taken, self.keys, self.texts = name, body_key, taken, keys, texts
        self.cached = functools.lru_cache(ENCODERS_MAX)(self.make)

    def make(self, *stated: str) -> Encoder:
        for name in stated:
            if name not in self.taken:
                raise TypeError(f"{self.name} takes no {name}: it takes {', '.join(self.taken)}")
        for name, annotation in self.taken.items():
            if annotation == "RequiredAmount" and name not in stated:
                raise TypeError(f"{self.name} needs its {name}")
        source = FUNCTION.format(
            steps="".join(STEP.format(name=name) + self.step(name) for name in stated if name != "fields"),
            defaults="" if "fields" in stated else 'stated["fields"] = {}',
            result=FLAT if self.body_key == "listing" else NESTED % self.body_key,
        )
        scope: dict[str, Any] = {f"write_{name}": WRITERS.get(self.taken[name]) for name in stated}
        scope |= {function.__name__: function for function in (named, is_beside, to_decimal, write_data, write_id)}
        scope |= {"class_name": self.name, "quote": quote}
        scope["write_instrument"] = quote if "instrument" in self.taken else write_no_instrument
        exec(compile(source, f"<encoder of {self.name}>", "exec"), scope)
        encode: Encoder = scope["encode"]
        return encode

    def step(self, name: str) -> str:
        annotation, key, ids = self.taken[name], self.keys[name], {text: its_id for its_id, text in self.texts.items()}
        if annotation in AMOUNTS:
            return AMOUNT.format(key=key, is_required=annotation == "RequiredAmount")
        if annotation == "Id":
            return ID.format(key=key, text_key=self.keys[self.texts[name]])
        if name in ids:
            return TEXT_OF_ID.format(key=key, id_name=ids[name])
        return (DATA if name == "data" else OTHER).format(key=key, name=name)


def write_no_instrument(instrument: str) -> str:
    if instrument:
        raise TypeError("this event has none")
    return '""'


def is_beside(text: str, its_id: object) -> bool:
    """Reports whether a text must be written, because the id is not that text already."""
    is_text = bool(its_id) and isinstance(its_id, str)
    if is_text and text != its_id:
        raise ValueError(f"the id is another text, {its_id!r}")
    return not is_text


def named(error: Exception, class_name: str, name: str) -> Exception:
    kind = ValueError if isinstance(error, ValueError) else TypeError
    return kind(f"{class_name}.{name}: {error}")
