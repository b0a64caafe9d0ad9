// Checks Python with mypy, against the SDK's sources and the libraries of its tests.

import { dirname, join } from 'node:path';
import { markerOf, ROOT } from '../../support/manual.ts';
import {
  type Checker,
  complaintsOf,
  framed,
  HOLE,
  linesInContext,
  nameOf,
  onPage,
  type Source,
  shownLines,
  type Unit,
  unitsOf,
  write,
  writeSources,
} from './sources.ts';

/** What a block that is not a whole file may use without declaring it. It runs in a function, and so can hide these. */
const GIVEN = `from datetime import timedelta
from typing import Annotated, Any

import assent
from assent import *
from assent.fastapi import BranchRouter
from assent.sqlalchemy import Barrier
from fastapi import Depends
from pydantic import BaseModel
from sqlalchemy.orm import Session

class Move(BaseModel):
    account: str
    cents: int

class Order(BaseModel):
    id: int
    account: str

client: Client
barrier: Barrier
verifier: Verifier
call: Call
gid: str
order: Order
move: Move

async def block() -> None:
    ${HOLE}`;

/** Blocks leave bodies out with `...`. Django and Celery have no types. */
const SETTINGS = `[mypy]
check_untyped_defs = True
disable_error_code = empty-body, import-untyped
no_error_summary = True
cache_dir = ${join(ROOT, 'sdk/python/.mypy_cache/blocks')}
mypy_path = ${join(ROOT, 'sdk/python/src')}
follow_imports = silent`;

function sourceOf(unit: Unit): Source {
  const [first] = unit;
  const file = markerOf(first, 'file');
  if (file !== undefined) return { path: `${nameOf(first.page)}/${file}`, lines: shownLines(unit) };
  return {
    path: `${nameOf(first.page)}_${first.line}.py`,
    lines: framed(first, GIVEN, linesInContext(unit)),
  };
}

export const checkPython: Checker = async (blocks, folder) => {
  const venv = process.env['ASSENT_VENV'];
  if (venv === undefined)
    throw new Error('set ASSENT_VENV to a folder that sdk/python/tests/install.sh has filled');
  write(folder, 'mypy.ini', SETTINGS);
  const sources = unitsOf(blocks).map(sourceOf);
  // A folder that a page shows is a package, as a Django app is.
  for (const { path } of sources)
    if (path.split('/').length > 2) write(folder, join(dirname(path), '__init__.py'), '');
  return (await complaintsOf([join(venv, 'bin/mypy'), ...writeSources(folder, sources)], folder))
    .filter((line) => !line.includes(': note: '))
    .map((line) => onPage(sources, line));
};
