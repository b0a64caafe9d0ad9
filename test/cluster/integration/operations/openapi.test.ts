import { readFileSync } from 'node:fs';
import { Validator } from '@seriousme/openapi-schema-validator';
import { describe, expect, it } from 'vitest';
import {
  DEV_ENDPOINTS,
  ENDPOINTS,
  PAYMENT_ROUTES,
  QUEUE_ROUTES,
  WORKFLOW_ROUTES,
} from '../../../../src/contract/index.ts';
import { openApiDocument } from '../../../../src/server/admin/openapi.ts';

describe('docs/openapi.json', () => {
  const text = readFileSync(new URL('../../../../docs/openapi.json', import.meta.url), 'utf8');

  it('is what `npm run docs` writes', () => {
    expect(JSON.parse(text)).toEqual(openApiDocument());
  });

  it('is valid OpenAPI 3.1', async () => {
    const validator = new Validator();
    expect(await validator.validate(JSON.parse(text) as Record<string, unknown>)).toEqual({
      valid: true,
    });
    expect(validator.version).toBe('3.1');
  });

  it('gives every endpoint a name of its own and a permission', () => {
    const { length } = Object.keys({
      ...ENDPOINTS,
      ...DEV_ENDPOINTS,
      ...WORKFLOW_ROUTES,
      ...QUEUE_ROUTES,
      ...PAYMENT_ROUTES,
    });
    expect(new Set(text.match(/"operationId": "\w+"/g)).size).toBe(length);
    expect(text.match(/"x-permission": "/g)).toHaveLength(length);
  });
});
