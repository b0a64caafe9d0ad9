"""Tells whether httpx has left the body of a service's response in a form that cannot be read."""

import re
from collections.abc import Mapping

_UNDONE = "gzip|deflate"
"""Other compressions need an optional library."""
_NO_CODING = (
    r"identity|none|binary|[78]bit|utf-?8|(us-)?ascii|latin-?1|iso-?8859-\d+|(windows-|cp)125\d"
    r"|gbk|gb2312|gb18030|big5|shift_jis|euc-(jp|kr)"
)
"""What services put into Content-Encoding although it changes no byte of ASCII."""
_READABLE = re.compile(f"{_UNDONE}|{_NO_CODING}", re.I)
_NOT_ASCII = re.compile(
    r'charset\s*=\s*"?'
    r"(utf-?(7|16|32)|ucs-?[24]|unicode|iso-10646|ebcdic|(ibm|cp)-?0*(37|500|1047|114\d))",
    re.I,
)
"""The character sets in which ASCII has other bytes."""
_GZIP_AS_TEXT = "\x1f\ufffd"


def may_be_encoded(headers: Mapping[str, str], text: str) -> bool:
    """Such a body could hide the result that it states."""
    if text and _NOT_ASCII.search(headers.get("Content-Type", "")):
        return True
    codings = headers.get("Content-Encoding", "").replace(",", " ").split()
    is_readable = all(_READABLE.fullmatch(coding) for coding in codings)
    return bool(codings and text) and (not is_readable or text.startswith(_GZIP_AS_TEXT))
