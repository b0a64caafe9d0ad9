// What the schemas of typed workflows are built from.

import { z } from 'zod';

/** The schemas that become named components of the OpenAPI file. */
export const WORKFLOW_SCHEMAS = z.registry<{ id: string }>();

export function named<Type extends z.ZodType>(id: string, type: Type): Type {
  WORKFLOW_SCHEMAS.add<z.ZodType>(type, { id });
  return type;
}

const DURATION_MS_MAX = 3_650 * 86_400_000;

export const object = z.strictObject;
export const json = z.string().describe('JSON text, or empty for no value.');
export const stringMap = z.record(z.string(), z.string());
export const count = z.int().min(0);
export const durationMs = count.max(DURATION_MS_MAX);
export const trueOrAbsent = z.literal(true).optional();
