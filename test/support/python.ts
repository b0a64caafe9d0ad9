// The Python SDK, and the virtual environment that sdk/python/tests/install.sh makes for its tests.

import { join } from 'node:path';

export const PYTHON_SDK = join(import.meta.dirname, '../../sdk/python');

export const PYTHON = join(process.env['ASSENT_VENV'] ?? join(PYTHON_SDK, '.venv'), 'bin/python');
