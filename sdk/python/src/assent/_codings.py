"""Tells whether httpx has left the body of a service's response compressed."""

import re

_UNDONE = "gzip|deflate"
"""Other compressions need an optional library."""
_NO_CODING = (
    r"identity|none|binary|[78]bit|utf-?8|(us-)?ascii|latin-?1|iso-?8859-\d+|(windows-|cp)125\d"
    r"|gbk|gb2312|gb18030|big5|shift_jis|euc-(jp|kr)"
)
"""What services put into Content-Encoding although it changes no byte of ASCII."""
_READABLE = re.compile(f"{_UNDONE}|{_NO_CODING}", re.I)
_GZIP_AS_TEXT = "\x1f\ufffd"


def may_be_compressed(content_encoding: str, text: str) -> bool:
    """Such a body could hide the result that it states."""
    codings = content_encoding.replace(",", " ").split()
    is_readable = all(_READABLE.fullmatch(coding) for coding in codings)
    return bool(codings and text) and (not is_readable or text.startswith(_GZIP_AS_TEXT))
